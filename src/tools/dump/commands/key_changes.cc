#include "tools/dump/commands/key_changes.h"

#include "common/crc32c.h"
#include "rpc.pb.h"
#include "store/mvcc/mvcc_view.h"
#include "store/records/command.h"
#include "store/records/lease.h"

namespace raftkv::tools::dump {
namespace {

void Add(const etcdserverpb::PutRequest& put, std::string_view key, std::vector<KeyEffect>* out) {
  if (put.key() != key) return;
  out->push_back({.value_bytes = put.value().size(),
                  .value_crc = Crc32c(put.value()),
                  .keeps_value = put.ignore_value(),
                  .lease = put.lease()});
}

void Add(const etcdserverpb::DeleteRangeRequest& del, std::string_view key,
         std::vector<KeyEffect>* out) {
  const store::KeyRange range = store::KeyRange::Of(del.key(), del.range_end());
  const bool covers =
      range.single ? key == range.key : key >= range.key && (range.unbounded || key < range.end);
  if (covers) out->push_back({.tombstone = true});
}

void Add(const etcdserverpb::TxnRequest& txn, std::string_view key, std::vector<KeyEffect>* out) {
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const auto& op : *branch) {
      if (op.has_request_put()) Add(op.request_put(), key, out);
      if (op.has_request_delete_range()) Add(op.request_delete_range(), key, out);
      if (op.has_request_txn()) Add(op.request_txn(), key, out);
    }
  }
}

template <typename Request>
void ParseAndAdd(std::string_view body, std::string_view key, std::vector<KeyEffect>* out) {
  Request request;
  if (request.ParseFromArray(body.data(), static_cast<int>(body.size()))) Add(request, key, out);
}

}  // namespace

std::vector<KeyEffect> EffectsOn(EntryKind kind, std::string_view payload, std::string_view key,
                                 const std::set<int64_t>& leases) {
  std::vector<KeyEffect> effects;
  if (kind != EntryKind::kCommand) return effects;
  const StatusOr<store::Command> command = store::DecodeCommand(payload);
  if (!command.ok()) return effects;
  const auto end_lease = [&](int64_t id) {
    if (leases.contains(id)) effects.push_back({.tombstone = true, .lease = id});
  };
  switch (command->type) {
    case store::CommandType::kPut:
      ParseAndAdd<etcdserverpb::PutRequest>(command->body, key, &effects);
      break;
    case store::CommandType::kDeleteRange:
      ParseAndAdd<etcdserverpb::DeleteRangeRequest>(command->body, key, &effects);
      break;
    case store::CommandType::kTxn:
      ParseAndAdd<etcdserverpb::TxnRequest>(command->body, key, &effects);
      break;
    case store::CommandType::kLeaseRevoke: {
      etcdserverpb::LeaseRevokeRequest revoke;
      if (revoke.ParseFromArray(command->body.data(), static_cast<int>(command->body.size()))) {
        end_lease(revoke.id());
      }
      break;
    }
    case store::CommandType::kLeaseExpire: {
      const StatusOr<store::LeaseExpiry> expiry = store::DecodeLeaseExpiry(command->body);
      if (!expiry.ok()) break;
      for (const store::LeaseExpiry::One& one : expiry->leases) end_lease(one.id);
      break;
    }
    default:
      break;
  }
  return effects;
}

}  // namespace raftkv::tools::dump
