#include "store/records/record_kinds.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <vector>

#include "common/check.h"
#include "store/engine/kv_kinds.h"
#include "store/records/alarm.h"
#include "store/records/auth.h"
#include "store/records/copy_mark.h"
#include "store/records/lease.h"
#include "store/records/member.h"
#include "store/records/mvcc.h"
#include "store/records/rules.h"
#include "store/records/session.h"
#include "store/records/times.h"
#include "store/records/value_record.h"

namespace raftkv::store {
namespace {

// The applied record and the configuration have one key each. A longer key with the same letter is
// treated like a kind that this version does not know.
Status CheckAppliedRecord(std::string_view key, std::string_view record) {
  return key == AppliedKey() ? DecodeAppliedRecord(record).status() : CheckRecord(key, record);
}

Status CheckConfigRecord(std::string_view key, std::string_view record) {
  return key == ConfigKey() ? DecodeConfigRecord(record).status() : CheckRecord(key, record);
}

Status CheckDataRecord(std::string_view key, std::string_view record) {
  std::string user_key;
  Revision revision;
  RAFTKV_RETURN_IF_ERROR(DecodeDataKey(key, &user_key, &revision));
  DataRecord data;
  return DecodeDataRecord(key, record, &data);
}

Status CheckValueRecord(std::string_view key, std::string_view record) {
  return CheckDataRecord(DataKeyOf(key), record);
}

Status CheckRevisionRecord(std::string_view key, std::string_view record) {
  Revision revision;
  RAFTKV_RETURN_IF_ERROR(DecodeRevisionKey(key, &revision));
  RevisionRecord change;
  return DecodeRevisionRecord(key, record, &change);
}

// Whether users and roles fit together can only be checked once all of them have been read.
Status CheckRightsRecord(std::string_view key, std::string_view record) {
  if (key == AuthKey()) {
    rights::Head head;
    return DecodeAuthRecord(key, record, &head);
  }
  std::string_view name;
  if (DecodeUserKey(key, &name).ok()) {
    rights::User user;
    return DecodeAuthRecord(key, record, &user);
  }
  RAFTKV_RETURN_IF_ERROR(DecodeRoleKey(key, &name));
  rights::Role role;
  return DecodeAuthRecord(key, record, &role);
}

Status CheckCopyMark(std::string_view key, std::string_view record) {
  return key == CopyMarkKey() ? DecodeCopyMark(key, record).status() : CheckRecord(key, record);
}

Status CheckLeaseRecord(std::string_view key, std::string_view record) {
  return DecodeLeaseRecord(key, record).status();
}

Status CheckLeaseAttachmentRecord(std::string_view key, std::string_view record) {
  int64_t lease = 0;
  std::string_view user_key;
  RAFTKV_RETURN_IF_ERROR(DecodeLeaseAttachmentKey(key, &lease, &user_key));
  return DecodeEmptyRecord(key, record);
}

Status CheckMemberRecord(std::string_view key, std::string_view record) {
  NodeId member;
  RAFTKV_RETURN_IF_ERROR(DecodeMemberKey(key, &member));
  return DecodeMemberRecord(key, record).status();
}

Status CheckAlarmRecord(std::string_view key, std::string_view record) {
  NodeId member;
  uint8_t type = 0;
  RAFTKV_RETURN_IF_ERROR(DecodeAlarmKey(key, &member, &type));
  return DecodeEmptyRecord(key, record);
}

Status CheckRuleRecord(std::string_view key, std::string_view record) {
  return DecodeRuleRecord(key, record).status();
}

Status CheckSessionRecord(std::string_view key, std::string_view record) {
  std::string_view client;
  RAFTKV_RETURN_IF_ERROR(DecodeSessionKey(key, &client));
  return DecodeSessionRecord(key, record).status();
}

Status CheckSessionTimeRecord(std::string_view key, std::string_view record) {
  uint64_t second_ms = 0;
  std::string_view client;
  RAFTKV_RETURN_IF_ERROR(DecodeSessionTimeKey(key, &second_ms, &client));
  return DecodeEmptyRecord(key, record);
}

Status CheckTimesRecord(std::string_view key, std::string_view record) {
  return key == CalendarKey() ? DecodeCalendarRecord(record).status()
                              : DecodeTimesRecord(key, record).status();
}

constexpr RecordKind kBuiltInKinds[] = {
    {.letter = kAppliedKind,
     .name = "applied records",
     .check = CheckAppliedRecord,
     .replicated = false,  // `compacted_to` is local
     .salvaged_alone = false},
    {.letter = kConfigKind,
     .name = "configurations",
     .check = CheckConfigRecord,
     .on_restore = OnRestore::kDrop,
     .salvaged_alone = false},
    {.letter = kDataKind,
     .name = "versions of keys",
     .check = CheckDataRecord,
     .replicated = false},  // each member removes old versions in its own time
    {.letter = kAuthKind,
     .name = "authentication settings",
     .check = CheckRightsRecord,
     .on_restore = OnRestore::kKeepWithAuth,
     .salvaged_alone = false},
    {.letter = kCopyKind,
     .name = "records of an unfinished migration",
     .check = CheckCopyMark,
     .on_restore = OnRestore::kDrop,
     .salvaged_alone = false},
    {.letter = kLeaseKeyKind,
     .name = "keys of leases",
     .check = CheckLeaseAttachmentRecord,
     .salvaged_alone = false},
    {.letter = kLeaseKind,
     .name = "leases",
     .check = CheckLeaseRecord,
     .count = &AppliedRecord::leases},
    {.letter = kMemberKind,
     .name = "attributes of members",
     .check = CheckMemberRecord,
     .on_restore = OnRestore::kDrop,
     .decoded_in_snapshots = false,
     .salvaged_alone = false},
    {.letter = kRoleKind,
     .name = "roles",
     .check = CheckRightsRecord,
     .on_restore = OnRestore::kKeepWithAuth,
     .salvaged_alone = false},
    {.letter = kRuleKind, .name = "quotas and limits on clients", .check = CheckRuleRecord},
    {.letter = kRevisionKind,
     .name = "entries of the revision index",
     .check = CheckRevisionRecord,
     .replicated = false,  // they are removed with the versions
     .decoded_in_snapshots = false,
     .salvaged_alone = false},
    {.letter = kSessionKind,
     .name = "sessions",
     .check = CheckSessionRecord,
     .decoded_in_snapshots = false,
     .salvaged_alone = false,
     .count = &AppliedRecord::sessions},
    {.letter = kTimeKind,
     .name = "times of revisions",
     .check = CheckTimesRecord,
     .replicated = false,  // they follow each member's batches
     .decoded_in_snapshots = false,
     .salvaged_alone = false},
    {.letter = kUserKind,
     .name = "users",
     .check = CheckRightsRecord,
     .on_restore = OnRestore::kKeepWithAuth,
     .salvaged_alone = false},
    {.letter = kValueKind,
     .name = "large values",
     .check = CheckValueRecord,
     .replicated = false,  // snapshots and tools see them as versions of keys
     .salvaged_alone = false},
    {.letter = kAlarmKind,
     .name = "alarms",
     .check = CheckAlarmRecord,
     .on_restore = OnRestore::kDrop,
     .decoded_in_snapshots = false,
     .salvaged_alone = false},
    {.letter = kSessionTimeKind,
     .name = "times of sessions",
     .check = CheckSessionTimeRecord,
     .decoded_in_snapshots = false,
     .salvaged_alone = false,
     .count = &AppliedRecord::sessions},
};
static_assert(std::ranges::adjacent_find(kBuiltInKinds, std::greater_equal(),
                                         &RecordKind::letter) == std::end(kBuiltInKinds),
              "the rows must be in the order of their letters, and no letter may be used twice");

// Never destroyed, because other threads may still use it while the process exits.
std::vector<RecordKind>& KindTable() {
  static auto* const table =
      new std::vector<RecordKind>(std::begin(kBuiltInKinds), std::end(kBuiltInKinds));
  return *table;
}

}  // namespace

std::span<const RecordKind> RecordKinds() { return KindTable(); }

const RecordKind* FindRecordKind(std::string_view key) {
  for (const RecordKind& kind : KindTable()) {
    if (key.starts_with(kind.letter)) return &kind;
  }
  return nullptr;
}

std::string ReplicatedKinds() {
  std::string letters;
  for (const RecordKind& kind : KindTable()) {
    if (kind.replicated) letters.push_back(kind.letter);
  }
  return letters;
}

ScopedRecordKind::ScopedRecordKind(const RecordKind& kind) : letter_(kind.letter) {
  RAFTKV_CHECK(FindRecordKind({&letter_, 1}) == nullptr, "another kind of record has this letter");
  std::vector<RecordKind>& table = KindTable();
  table.insert(std::ranges::lower_bound(table, letter_, {}, &RecordKind::letter), kind);
}

ScopedRecordKind::~ScopedRecordKind() {
  std::erase_if(KindTable(), [this](const RecordKind& kind) { return kind.letter == letter_; });
}

}  // namespace raftkv::store
