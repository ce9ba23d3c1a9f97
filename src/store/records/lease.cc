#include "store/records/lease.h"

#include "common/coding.h"
#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"

namespace raftkv::store {
namespace {

constexpr uint8_t kEndingFlag = 1;
// With the sign bit inverted, negative ids sort before positive ones.
constexpr uint64_t kSignBit = uint64_t{1} << 63;

void AppendId(std::string* out, int64_t id) {
  AppendBigEndian64(out, static_cast<uint64_t>(id) ^ kSignBit);
}

bool ConsumeId(std::string_view* in, int64_t* id) {
  uint64_t bits = 0;
  if (!ConsumeBigEndian64(in, &bits)) return false;
  *id = static_cast<int64_t>(bits ^ kSignBit);
  return true;
}

// A number that is never negative, as a varint.
void AppendNumber(std::string* out, int64_t number) {
  AppendVarint(out, static_cast<uint64_t>(number));
}

bool ConsumeNumber(std::string_view* in, int64_t* number) {
  uint64_t bits = 0;
  if (!ConsumeVarint(in, &bits) || bits > INT64_MAX) return false;
  *number = static_cast<int64_t>(bits);
  return true;
}

bool ConsumeIndex(std::string_view* in, Index* index) {
  uint64_t number = 0;
  if (!ConsumeVarint(in, &number)) return false;
  *index = Index(number);
  return true;
}

// Both lists: the term, then for each lease its id, the index of its grant, and what `append` adds.
template <typename List, typename Append>
std::string EncodeList(const List& list, const Append& append) {
  std::string out;
  AppendVarint(&out, list.term.value());
  for (const auto& one : list.leases) {
    AppendId(&out, one.id);
    AppendVarint(&out, one.granted.value());
    append(one, &out);
  }
  return out;
}

template <typename List, typename Consume>
StatusOr<List> DecodeList(std::string_view in, const char* what, const Consume& consume) {
  const auto malformed = [&] {
    return Status(Code::kCorruption, std::string("command: the ") + what + " is malformed");
  };
  List list;
  uint64_t term = 0;
  if (!ConsumeVarint(&in, &term)) return malformed();
  list.term = Term(term);
  while (!in.empty()) {
    typename List::One one;
    if (!ConsumeId(&in, &one.id) || !ConsumeIndex(&in, &one.granted) || !consume(&in, &one)) {
      return malformed();
    }
    list.leases.push_back(one);
  }
  return list;
}

}  // namespace

std::string EncodeLeaseExpiry(const LeaseExpiry& expiry) {
  return EncodeList(expiry, [](const LeaseExpiry::One&, std::string*) {});
}

StatusOr<LeaseExpiry> DecodeLeaseExpiry(std::string_view body) {
  return DecodeList<LeaseExpiry>(body, "lease expiry",
                                 [](std::string_view*, LeaseExpiry::One*) { return true; });
}

std::string EncodeLeaseCheckpoint(const LeaseCheckpoint& checkpoint) {
  return EncodeList(checkpoint, [](const LeaseCheckpoint::One& one, std::string* out) {
    AppendNumber(out, one.remaining_s);
  });
}

StatusOr<LeaseCheckpoint> DecodeLeaseCheckpoint(std::string_view body) {
  return DecodeList<LeaseCheckpoint>(body, "lease checkpoint",
                                     [](std::string_view* in, LeaseCheckpoint::One* one) {
                                       return ConsumeNumber(in, &one->remaining_s);
                                     });
}

std::string LeaseKey(int64_t id) {
  std::string out(1, kLeaseKind);
  AppendId(&out, id);
  return out;
}

Status DecodeLeaseKey(std::string_view key, int64_t* id) {
  std::string_view rest = key;
  uint8_t kind = 0;
  if (!ConsumeByte(&rest, &kind) || kind != kLeaseKind || !ConsumeId(&rest, id) || !rest.empty()) {
    return BadKey(key, "lease");
  }
  return Status::Ok();
}

std::string LeaseAttachmentKey(int64_t id, std::string_view user_key) {
  std::string out;
  out.reserve(1 + sizeof(id) + user_key.size());
  out.push_back(kLeaseKeyKind);
  AppendId(&out, id);
  out.append(user_key);
  return out;
}

Status DecodeLeaseAttachmentKey(std::string_view key, int64_t* id, std::string_view* user_key) {
  std::string_view rest = key;
  uint8_t kind = 0;
  if (!ConsumeByte(&rest, &kind) || kind != kLeaseKeyKind || !ConsumeId(&rest, id) ||
      rest.empty()) {
    return BadKey(key, "lease attachment");
  }
  *user_key = rest;
  return Status::Ok();
}

std::string EncodeLeaseRecord(std::string_view key, const Lease& lease) {
  std::string out;
  BeginRecord(&out);
  out.push_back(static_cast<char>(lease.ending ? kEndingFlag : 0));
  AppendNumber(&out, lease.ttl_s);
  AppendNumber(&out, lease.remaining_s);
  AppendVarint(&out, lease.granted.value());
  SealRecord(key, &out);
  return out;
}

StatusOr<Lease> DecodeLeaseRecord(std::string_view key, std::string_view bytes) {
  Lease lease;
  RAFTKV_RETURN_IF_ERROR(DecodeLeaseKey(key, &lease.id));
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, bytes, &body));
  uint8_t flags = 0;
  if (!ConsumeByte(&body, &flags) || flags > kEndingFlag || !ConsumeNumber(&body, &lease.ttl_s) ||
      !ConsumeNumber(&body, &lease.remaining_s) || !ConsumeIndex(&body, &lease.granted) ||
      !body.empty()) {
    return BadRecord(key, "is malformed");
  }
  lease.ending = flags == kEndingFlag;
  return lease;
}

}  // namespace raftkv::store
