#include "tools/salvage/draft.h"

#include <optional>
#include <utility>

#include <fmt/core.h>

#include "common/formats/base64.h"
#include "common/random_id.h"
#include "store/engine/engine_options.h"
#include "store/records/value_record.h"
#include "store/tables/bounded_iterator.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

Status Built(const rocksdb::Status& status) {
  return status.ok() ? Status::Ok() : store::FromRocksDb(status, "building the state");
}

rocksdb::WriteOptions WithoutWal() {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return options;
}

// Returns the user's key at a bound of a gap, or nothing if that lies outside all keys.
std::optional<std::string> UserKeyAt(std::string_view bound) {
  std::string key;
  store::Revision revision;
  // It is a version's key, the key after that, or the prefix of a key's versions.
  std::string longer(bound);
  store::AppendInvertedRevision(&longer, {1, 0});
  const bool is_key =
      store::DecodeDataKey(bound, &key, &revision).ok() ||
      store::DecodeDataKey(bound.substr(0, bound.size() - 1), &key, &revision).ok() ||
      store::DecodeDataKey(longer, &key, &revision).ok();
  return is_key ? std::optional(key) : std::nullopt;
}

}  // namespace

Status Draft::Add(std::string_view key, std::string_view record) {
  constexpr uint64_t kTableBytes = 64 << 20;
  std::unique_ptr<rocksdb::SstFileWriter>& table = open_tables_[key.front()];
  if (table && table->FileSize() >= kTableBytes)
    RAFTKV_RETURN_IF_ERROR(Built(std::exchange(table, nullptr)->Finish()));
  if (!table) {
    rocksdb::Options options = store::StagedTableOptions();
    options.bottommost_compression = rocksdb::kLZ4Compression;  // the table is read only once
    table = std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(options), options, nullptr,
                                                     /*invalidate_page_cache=*/false);
    tables_.push_back(fmt::format("{}/{}.sst", path_, tables_.size()));
    RAFTKV_RETURN_IF_ERROR(Built(table->Open(tables_.back())));
  }
  return Built(table->Put(key, record));
}

Status Draft::Open(const store::AppliedRecord& applied, ClusterId cluster) {
  RAFTKV_RETURN_IF_ERROR(Add(store::AppliedKey(), store::EncodeAppliedRecord(applied)));
  for (const auto& [kind, table] : std::exchange(open_tables_, {}))
    RAFTKV_RETURN_IF_ERROR(Built(table->Finish()));
  store::NodeIdentity identity;
  identity.cluster = cluster;
  identity.node_name = "salvaged";
  RAFTKV_RETURN_IF_ERROR(state_.Create(ScratchEngineOptions(path_ + "/db"), identity, tables_));
  RAFTKV_ASSIGN_OR_RETURN(kv_, store::KvStore::Open(engine()));
  return Status::Ok();
}

StatusOr<bool> Draft::Has(std::string_view key) const {
  rocksdb::PinnableSlice record;
  const rocksdb::Status status = engine()->db()->Get({}, engine()->kv().get(), key, &record);
  if (!status.IsNotFound()) RAFTKV_RETURN_IF_ERROR(Built(status));
  return status.ok();
}

Status Draft::ForEachVersion(std::string_view key,
                             const std::function<StatusOr<bool>(const Version&)>& visit) const {
  const KeySpan span = VersionsOf(key);
  const store::BoundedIterator it(engine()->db(), engine()->kv().get(), span.to);
  for (it->Seek(span.from); it->Valid(); it->Next()) {
    Version version{store::DataKeyRevision(it->key().ToStringView())};
    size_t apart_bytes = 0;
    RAFTKV_RETURN_IF_ERROR(store::DecodeVersionOrStub(
        it->key().ToStringView(), it->value().ToStringView(), &version.record, &apart_bytes));
    version.record.value = {};
    RAFTKV_ASSIGN_OR_RETURN(const bool goes_on, visit(version));
    if (!goes_on) break;
  }
  return Built(it->status());
}

StatusOr<Draft::Version> Draft::Newest(std::string_view key) const {
  Version newest;
  RAFTKV_RETURN_IF_ERROR(ForEachVersion(key, [&newest](const Version& version) {
    newest = version;
    return false;
  }));
  return newest;
}

Status Draft::Put(std::string_view key, std::string_view record) {
  return Built(engine()->db()->Put(WithoutWal(), engine()->kv().get(), key, record));
}

Status Draft::Delete(std::string_view key) {
  return Built(engine()->db()->Delete(WithoutWal(), engine()->kv().get(), key));
}

Status Draft::Commit(const store::AppliedRecord& applied) {
  RAFTKV_RETURN_IF_ERROR(Put(store::AppliedKey(), store::EncodeAppliedRecord(applied)));
  kv_.reset();
  RAFTKV_ASSIGN_OR_RETURN(kv_, store::KvStore::Open(engine()));
  return Status::Ok();
}

Status Draft::EnsureLease(int64_t id, store::AppliedRecord* applied) {
  const std::string key = store::LeaseKey(id);
  RAFTKV_ASSIGN_OR_RETURN(const bool exists, Has(key));
  if (exists) return Status::Ok();
  ++applied->leases;
  ++applied->leases_granted;
  return Put(key, store::EncodeLeaseRecord(key, LostLease(id)));
}

void Draft::LoseChanges(const std::string& what, const KeySpans& keys, int64_t unsure_to,
                        const Json& fields) {
  doubts.ranges.push_back({keys, unsure_to});
  for (const KeySpan& span : keys.spans()) {
    const std::string from = UserKeyAt(span.from).value_or("");
    const std::optional<std::string> to = UserKeyAt(span.to);
    Json all = fields;
    if (all.contains("revisions_from")) NameFile(span, &all);
    all["keys_from"] = ToBase64(from);
    if (to) all["keys_to"] = ToBase64(*to);
    std::string text = fmt::format(
        "{}: keys from {} to {} may be missing, or show an older version, or be there though "
        "deleted",
        what, QuoteText(from), to ? QuoteText(*to) : "the last");
    if (unsure_to != kEveryRevision) {
      text += fmt::format(". Those that changed after revision {} have the right value", unsure_to);
      all["right_after_revision"] = unsure_to;
    }
    losses.Add("changes", text, std::move(all));
  }
}

void Draft::NameFile(const KeySpan& span, Json* fields) const {
  if (const std::string name = base->DamagedFileIn(span); !name.empty()) (*fields)["file"] = name;
}

void Draft::LoseChangesOfAnyKey(const std::string& what, int64_t unsure_to, const Json& fields) {
  KeySpans all;
  all.Add(KeySpan::OfKind(store::kDataKind));
  LoseChanges(what, all, unsure_to, fields);
}

StatusOr<std::unique_ptr<store::SnapshotSource>> Draft::ToSnapshot() {
  kv_.reset();
  return state_.ToSnapshot(Membership(), RandomId());
}

}  // namespace raftkv::tools::dump
