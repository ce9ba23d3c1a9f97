#include "sim/judges/key_history.h"

#include <algorithm>
#include <utility>

#include "common/formats/message_text.h"
#include "store/records/lease.h"

namespace raftkv::sim {

mvccpb::KeyValue KeyChange::ToKeyValue() const {
  mvccpb::KeyValue kv;
  kv.set_key(key);
  kv.set_value(value.value_or(""));
  kv.set_create_revision(created);
  kv.set_mod_revision(revision);
  kv.set_version(version);
  kv.set_lease(lease);
  return kv;
}

std::string ToString(const std::optional<std::string>& value) { return value ? *value : "nothing"; }

class KeyHistory::Writer {
 public:
  explicit Writer(const KeyHistory& history) : history_(history) {}

  void Put(const etcdserverpb::PutRequest& put) {
    KeyChange change = Next(put.key());
    const KeyChange* const before = history_.Find(put.key(), history_.revision_);
    change.value = put.value();
    change.created = change.replaced != 0 ? before->created : change.revision;
    change.version = change.replaced != 0 ? before->version + 1 : 1;
    change.lease = put.lease();
    changes_.push_back(std::move(change));
  }

  // Returns how many keys there were.
  int64_t Delete(const etcdserverpb::DeleteRangeRequest& request) {
    const std::string end =
        request.range_end().empty() ? request.key() + '\0' : request.range_end();
    int64_t deleted = 0;
    for (auto key = history_.keys_.lower_bound(request.key());
         key != history_.keys_.end() && key->first < end; ++key) {
      KeyChange change = Next(key->first);
      if (change.replaced == 0) continue;
      ++deleted;
      changes_.push_back(std::move(change));
    }
    return deleted;
  }

  void DeleteKeysOf(int64_t lease) {
    for (const std::string& key : history_.KeysOf(lease)) changes_.push_back(Next(key));
  }

  std::vector<KeyChange> Take() { return std::move(changes_); }

 private:
  KeyChange Next(const std::string& key) const {
    KeyChange change;
    change.key = key;
    change.revision = history_.revision_ + 1;
    const KeyChange* const before = history_.Find(key, history_.revision_);
    if (before != nullptr && before->value) change.replaced = before->revision;
    return change;
  }

  const KeyHistory& history_;
  std::vector<KeyChange> changes_;
};

void KeyHistory::Commit(Writer* writer) {
  std::vector<KeyChange> changes = writer->Take();
  if (changes.empty()) return;
  ++revision_;
  for (size_t i = 0; i < changes.size(); ++i) keys_[changes[i].key].emplace_back(revision_, i);
  changes_[revision_] = std::move(changes);
}

// All keys of a lease go in one revision.
void KeyHistory::EndLease(int64_t id) {
  Writer writer(*this);
  writer.DeleteKeysOf(id);
  Commit(&writer);
  leases_.erase(id);
  ended_leases_.push_back(id);
}

std::optional<std::string> KeyHistory::Apply(LogPosition position, const store::Command& command,
                                             const store::ApplyResult& result) {
  Writer writer(*this);
  int64_t revision = 0;  // as the result says
  const std::string body(command.body);
  if (const auto* put = std::get_if<etcdserverpb::PutResponse>(&result.response)) {
    etcdserverpb::PutRequest request;
    (void)request.ParseFromString(body);
    if (request.lease() != 0 && !leases_.contains(request.lease())) {
      return "a put was attached to the lease " + std::to_string(request.lease()) +
             ", which does not exist";
    }
    writer.Put(request);
    revision = put->header().revision();
  } else if (const auto* txn = std::get_if<etcdserverpb::TxnResponse>(&result.response)) {
    etcdserverpb::TxnRequest request;
    (void)request.ParseFromString(body);
    const bool holds = std::ranges::all_of(request.compare(), [this](const auto& compare) {
      return ValueAt(compare.key(), revision_) == compare.value();
    });
    if (txn->succeeded() != holds) {
      return "the compare of a transaction came out wrong: " + MessageText(request);
    }
    if (!txn->succeeded()) return std::nullopt;
    for (const etcdserverpb::RequestOp& op : request.success()) writer.Put(op.request_put());
    revision = txn->header().revision();
  } else if (const auto* removed =
                 std::get_if<etcdserverpb::DeleteRangeResponse>(&result.response)) {
    etcdserverpb::DeleteRangeRequest request;
    (void)request.ParseFromString(body);
    const int64_t deleted = writer.Delete(request);
    if (removed->deleted() != deleted) {
      return "a delete from " + request.key() + " on found " + std::to_string(removed->deleted()) +
             " keys, there were " + std::to_string(deleted);
    }
    if (deleted == 0) return std::nullopt;
    revision = removed->header().revision();
  } else if (command.type == store::CommandType::kRaiseRevision) {
    revision = std::get<etcdserverpb::CompactionResponse>(result.response).header().revision();
    if (revision > revision_) revision_ = compacted_ = revision;
    return std::nullopt;
  } else if (std::holds_alternative<etcdserverpb::CompactionResponse>(result.response)) {
    etcdserverpb::CompactionRequest request;
    (void)request.ParseFromString(body);
    compacted_ = std::max(compacted_, request.revision());
    return std::nullopt;
  } else if (const auto* granted =
                 std::get_if<etcdserverpb::LeaseGrantResponse>(&result.response)) {
    if (leases_.try_emplace(granted->id(), position.index).second) return std::nullopt;
    return "the lease " + std::to_string(granted->id()) + " was granted twice";
  } else if (const auto* revoked =
                 std::get_if<etcdserverpb::LeaseRevokeResponse>(&result.response)) {
    etcdserverpb::LeaseRevokeRequest request;
    (void)request.ParseFromString(body);
    EndLease(request.id());
    if (revoked->header().revision() == revision_) return std::nullopt;
    return "a revoke made revision " + std::to_string(revoked->header().revision()) + ", not " +
           std::to_string(revision_);
  } else if (command.type == store::CommandType::kLeaseExpire) {
    const store::LeaseExpiry expiry = store::DecodeLeaseExpiry(command.body).value();
    if (expiry.term != position.term) return std::nullopt;
    for (const store::LeaseExpiry::One& one : expiry.leases) {
      const auto lease = leases_.find(one.id);
      if (lease != leases_.end() && lease->second == one.granted) EndLease(one.id);
    }
    return std::nullopt;
  } else {
    return std::nullopt;
  }
  if (revision != revision_ + 1) {
    return "a write made revision " + std::to_string(revision) + ", the one before was " +
           std::to_string(revision_);
  }
  Commit(&writer);
  return std::nullopt;
}

void KeyHistory::Restore(const store::AppliedRecord& applied) {
  revision_ = applied.revision;
  compacted_ = applied.compact_revision;
  for (auto& [id, granted] : leases_) granted = applied.position.index;
}

const std::vector<KeyChange>& KeyHistory::At(int64_t revision) const {
  static const std::vector<KeyChange> none;
  const auto changes = changes_.find(revision);
  return changes == changes_.end() ? none : changes->second;
}

const KeyChange* KeyHistory::Find(const std::string& key, int64_t revision) const {
  const auto places = keys_.find(key);
  if (places == keys_.end()) return nullptr;
  for (auto place = places->second.rbegin(); place != places->second.rend(); ++place) {
    if (place->first <= revision) return &At(place->first)[place->second];
  }
  return nullptr;
}

std::optional<std::string> KeyHistory::ValueAt(const std::string& key, int64_t revision) const {
  const KeyChange* const change = Find(key, revision);
  return change == nullptr ? std::nullopt : change->value;
}

std::vector<std::string> KeyHistory::KeysOf(int64_t lease) const {
  std::vector<std::string> keys;
  for (const auto& [key, places] : keys_) {
    const KeyChange* const newest = Find(key, revision_);
    if (newest->value && newest->lease == lease) keys.push_back(key);
  }
  return keys;
}

std::vector<std::string> KeyHistory::Keys() const {
  std::vector<std::string> keys;
  for (const auto& [key, places] : keys_) keys.push_back(key);
  return keys;
}

}  // namespace raftkv::sim
