#include "store/records/mvcc.h"

#include "common/coding.h"
#include "common/formats/hex.h"
#include "store/records/record_frame.h"

namespace raftkv::store {
namespace {

constexpr char kEscape = '\0';
constexpr char kEscapedZero = '\xff';
constexpr char kTerminator = '\x01';
constexpr uint8_t kTombstoneFlag = 1;
constexpr uint8_t kPreviousFlag = 2;

void AppendEscaped(std::string* out, std::string_view user_key) {
  size_t from = 0;
  for (size_t zero; (zero = user_key.find(kEscape, from)) != std::string_view::npos;) {
    out->append(user_key, from, zero + 1 - from);
    out->push_back(kEscapedZero);
    from = zero + 1;
  }
  out->append(user_key, from);
}

// The inverse, up to and with the terminator, which must be the end of `escaped`.
bool Unescape(std::string_view escaped, std::string* user_key) {
  user_key->clear();
  for (;;) {
    const size_t zero = escaped.find(kEscape);
    if (zero == std::string_view::npos || zero + 1 >= escaped.size()) return false;
    user_key->append(escaped, 0, zero);
    const char mark = escaped[zero + 1];
    escaped.remove_prefix(zero + 2);
    if (mark == kTerminator) return escaped.empty();
    if (mark != kEscapedZero) return false;
    user_key->push_back(kEscape);
  }
}

}  // namespace

std::string Printable(std::string_view bytes) {
  constexpr size_t kShown = 80;
  std::string out;
  for (const char c : bytes.substr(0, kShown)) {
    const auto u = static_cast<uint8_t>(c);
    if (u >= 0x20 && u < 0x7f && c != '\\' && c != '"') {
      out.push_back(c);
    } else {
      out += "\\x" + Hex({&c, 1});
    }
  }
  if (bytes.size() > kShown) out += "...";
  return out;
}

// --- Keys ---

std::string AppliedKey() { return std::string(1, kAppliedKind); }

void AppendDataPrefix(std::string* out, std::string_view user_key) {
  out->push_back(kDataKind);
  AppendEscaped(out, user_key);
  out->push_back(kEscape);
  out->push_back(kTerminator);
}

std::string DataPrefix(std::string_view user_key) {
  std::string out;
  out.reserve(user_key.size() + 3 + kRevisionBytes);
  AppendDataPrefix(&out, user_key);
  return out;
}

std::string DataKeysStartingWith(std::string_view prefix) {
  std::string out(1, kDataKind);
  AppendEscaped(&out, prefix);
  return out;
}

void AppendInvertedRevision(std::string* out, Revision revision) {
  char bytes[kRevisionBytes];
  StoreBigEndian(bytes, ~static_cast<uint64_t>(revision.main));
  StoreBigEndian(bytes + 8, ~revision.sub);
  out->append(bytes, sizeof(bytes));
}

std::string DataKey(std::string_view user_key, Revision revision) {
  std::string out = DataPrefix(user_key);
  AppendInvertedRevision(&out, revision);
  return out;
}

Revision DataKeyRevision(std::string_view data_key) {
  if (data_key.size() < kRevisionBytes) return {};
  std::string_view rest = data_key.substr(data_key.size() - kRevisionBytes);
  uint64_t main = 0;
  uint32_t sub = 0;
  ConsumeBigEndian64(&rest, &main);
  ConsumeBigEndian32(&rest, &sub);
  return {static_cast<int64_t>(~main), ~sub};
}

Status DecodeDataKey(std::string_view data_key, std::string* user_key, Revision* revision) {
  if (data_key.size() < 3 + kRevisionBytes || data_key[0] != kDataKind ||
      !Unescape(DataPrefixOf(data_key).substr(1), user_key)) {
    return BadKey(data_key, "data");
  }
  *revision = DataKeyRevision(data_key);
  if (revision->main <= 0) return BadKey(data_key, "data");
  return Status::Ok();
}

std::string RevisionKey(Revision revision) {
  char bytes[1 + kRevisionBytes] = {kRevisionKind};
  StoreBigEndian(bytes + 1, static_cast<uint64_t>(revision.main));
  StoreBigEndian(bytes + 9, revision.sub);
  return {bytes, sizeof(bytes)};
}

Status DecodeRevisionKey(std::string_view revision_key, Revision* revision) {
  std::string_view rest = revision_key;
  uint8_t kind = 0;
  uint64_t main = 0;
  if (!ConsumeByte(&rest, &kind) || kind != kRevisionKind || !ConsumeBigEndian64(&rest, &main) ||
      !ConsumeBigEndian32(&rest, &revision->sub) || !rest.empty() ||
      static_cast<int64_t>(main) <= 0) {
    return BadKey(revision_key, "revision");
  }
  revision->main = static_cast<int64_t>(main);
  return Status::Ok();
}

// --- Records ---

void EncodeDataRecord(std::string_view data_key, int64_t mod_revision, const DataRecord& record,
                      std::string* out) {
  out->append(EncodeDataRecordHead(data_key, mod_revision, record, out));
}

std::string_view EncodeDataRecordHead(std::string_view data_key, int64_t mod_revision,
                                      const DataRecord& record, std::string* out) {
  BeginRecord(out);
  std::string_view value;
  if (record.tombstone) {
    out->push_back(static_cast<char>(kTombstoneFlag));
  } else {
    out->push_back('\0');
    AppendVarint(out, static_cast<uint64_t>(mod_revision - record.create_revision));
    AppendVarint(out, static_cast<uint64_t>(record.version));
    AppendVarint(out, static_cast<uint64_t>(record.lease));
    value = record.value;
  }
  SealRecord(data_key, out, value);
  return value;
}

// Inlined, because a range decodes one for each key.
[[gnu::always_inline]] static inline Status DecodeDataBody(std::string_view data_key,
                                                           std::string_view body,
                                                           DataRecord* record) {
  *record = {};
  uint8_t flags = 0;
  if (!ConsumeByte(&body, &flags) || flags > kTombstoneFlag) {
    return BadRecord(data_key, "is malformed");
  }
  if (flags == kTombstoneFlag) {
    if (!body.empty()) return BadRecord(data_key, "is malformed");
    record->tombstone = true;
    return Status::Ok();
  }
  uint64_t age = 0;
  uint64_t version = 0;
  uint64_t lease = 0;
  const auto mod = static_cast<uint64_t>(DataKeyRevision(data_key).main);
  if (!ConsumeVarint(&body, &age) || !ConsumeVarint(&body, &version) ||
      !ConsumeVarint(&body, &lease) || age >= mod) {
    return BadRecord(data_key, "is malformed");
  }
  record->create_revision = static_cast<int64_t>(mod - age);
  record->version = static_cast<int64_t>(version);
  record->lease = static_cast<int64_t>(lease);
  record->value = body;
  return Status::Ok();
}

Status DecodeDataRecord(std::string_view data_key, std::string_view bytes, DataRecord* record) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(data_key, bytes, &body));
  return DecodeDataBody(data_key, body, record);
}

Status DecodeCheckedDataRecord(std::string_view data_key, std::string_view bytes,
                               DataRecord* record) {
  return DecodeDataBody(data_key, bytes.substr(kRecordHeaderBytes), record);
}

void EncodeRevisionRecord(std::string_view revision_key, Revision revision,
                          const RevisionRecord& record, std::string* out) {
  BeginRecord(out);
  const bool has_previous = !record.previous.none();
  out->push_back(static_cast<char>((record.tombstone ? kTombstoneFlag : 0) |
                                   (has_previous ? kPreviousFlag : 0)));
  if (has_previous) {
    AppendVarint(out, static_cast<uint64_t>(revision.main - record.previous.main));
    AppendVarint(out, record.previous.sub);
  }
  out->append(record.user_key);
  SealRecord(revision_key, out);
}

Status DecodeRevisionRecord(std::string_view revision_key, std::string_view bytes,
                            RevisionRecord* record) {
  Revision revision;
  RAFTKV_RETURN_IF_ERROR(DecodeRevisionKey(revision_key, &revision));
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(revision_key, bytes, &body));
  *record = {};
  uint8_t flags = 0;
  if (!ConsumeByte(&body, &flags) || (flags & ~(kTombstoneFlag | kPreviousFlag)) != 0) {
    return BadRecord(revision_key, "is malformed");
  }
  record->tombstone = (flags & kTombstoneFlag) != 0;
  if ((flags & kPreviousFlag) != 0) {
    uint64_t age = 0;
    uint64_t sub = 0;
    if (!ConsumeVarint(&body, &age) || !ConsumeVarint(&body, &sub) ||
        age >= static_cast<uint64_t>(revision.main) || sub > UINT32_MAX) {
      return BadRecord(revision_key, "is malformed");
    }
    record->previous = {revision.main - static_cast<int64_t>(age), static_cast<uint32_t>(sub)};
  }
  record->user_key = body;
  return Status::Ok();
}

std::string EncodeAppliedRecord(const AppliedRecord& record) {
  std::string out;
  BeginRecord(&out);
  AppendLittleEndian64(&out, record.position.index.value());
  AppendLittleEndian64(&out, record.position.term.value());
  AppendLittleEndian64(&out, static_cast<uint64_t>(record.revision));
  AppendLittleEndian64(&out, static_cast<uint64_t>(record.compact_revision));
  AppendLittleEndian64(&out, static_cast<uint64_t>(record.compacted_to));
  AppendLittleEndian64(&out, record.time_ms);
  AppendLittleEndian64(&out, record.sessions);
  AppendLittleEndian64(&out, static_cast<uint64_t>(record.bumped_to));
  const bool with_layout = record.layout != ValueLayout::kInline;
  const bool with_auth = record.auth_revision > 1 || record.awaits_raise || with_layout;
  const bool with_leases = with_auth || record.leases_granted > 0;
  if (with_leases || record.session_limits != SessionLimits()) {
    out[0] = static_cast<char>(with_auth     ? kAppliedVersionWithAuth
                               : with_leases ? kAppliedVersionWithLeases
                                             : kAppliedVersionWithLimits);
    AppendLittleEndian64(&out, record.session_limits.sessions_max);
    AppendLittleEndian64(&out, record.session_limits.ttl_ms);
  }
  if (with_leases) {
    AppendLittleEndian64(&out, record.leases);
    AppendLittleEndian64(&out, record.leases_granted);
  }
  if (with_auth) AppendLittleEndian64(&out, record.auth_revision);
  if (record.awaits_raise) out[0] = static_cast<char>(kAppliedVersionAwaitingRaise);
  if (with_layout) {
    out[0] = static_cast<char>(kAppliedVersionWithLayout);
    out.push_back(record.awaits_raise ? 1 : 0);
    out.push_back(static_cast<char>(record.layout));
  }
  SealRecord(AppliedKey(), &out);
  return out;
}

StatusOr<AppliedRecord> DecodeAppliedRecord(std::string_view bytes) {
  const std::string key = AppliedKey();
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, bytes, &body));
  uint64_t fields[8];
  for (uint64_t& field : fields) {
    if (!ConsumeLittleEndian64(&body, &field)) return BadRecord(key, "is cut off");
  }
  AppliedRecord record;
  if (bytes[0] >= kAppliedVersionWithLimits &&
      (!ConsumeLittleEndian64(&body, &record.session_limits.sessions_max) ||
       !ConsumeLittleEndian64(&body, &record.session_limits.ttl_ms))) {
    return BadRecord(key, "is cut off");
  }
  if (bytes[0] >= kAppliedVersionWithLeases &&
      (!ConsumeLittleEndian64(&body, &record.leases) ||
       !ConsumeLittleEndian64(&body, &record.leases_granted))) {
    return BadRecord(key, "is cut off");
  }
  if (bytes[0] >= kAppliedVersionWithAuth && !ConsumeLittleEndian64(&body, &record.auth_revision)) {
    return BadRecord(key, "is cut off");
  }
  record.awaits_raise = bytes[0] == kAppliedVersionAwaitingRaise;
  if (bytes[0] >= kAppliedVersionWithLayout) {
    uint8_t awaits_raise = 0;
    uint8_t layout = 0;
    if (!ConsumeByte(&body, &awaits_raise) || !ConsumeByte(&body, &layout)) {
      return BadRecord(key, "is cut off");
    }
    record.awaits_raise = awaits_raise == 1;
    record.layout = static_cast<ValueLayout>(layout);
    if (awaits_raise > 1 ||
        (record.layout != ValueLayout::kMixed && record.layout != ValueLayout::kApart)) {
      return BadRecord(key, "is malformed");
    }
  }
  if (!body.empty()) return BadRecord(key, "is malformed");
  record.position = {Index(fields[0]), Term(fields[1])};
  record.revision = static_cast<int64_t>(fields[2]);
  record.compact_revision = static_cast<int64_t>(fields[3]);
  record.compacted_to = static_cast<int64_t>(fields[4]);
  record.time_ms = fields[5];
  record.sessions = fields[6];
  record.bumped_to = static_cast<int64_t>(fields[7]);
  if (record.revision < 1 || record.compact_revision < 0 || record.compacted_to < 0 ||
      record.compact_revision > record.revision || record.compacted_to > record.compact_revision ||
      record.bumped_to < 0 || record.bumped_to > record.revision ||
      record.leases > record.leases_granted || record.auth_revision < 1) {
    return BadRecord(key, "contradicts itself");
  }
  return record;
}

std::string EncodeEmptyRecord(std::string_view key) { return EncodeRecord(key, ""); }

Status DecodeEmptyRecord(std::string_view key, std::string_view bytes) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, bytes, &body));
  return body.empty() ? Status::Ok() : BadRecord(key, "is malformed");
}

Status CheckRecord(std::string_view key, std::string_view bytes) {
  std::string_view body;
  return OpenRecord(key, bytes, &body);
}

}  // namespace raftkv::store
