#include "store/tables/cluster_state.h"

#include <string>
#include <string_view>
#include <utility>

#include <rocksdb/options.h>

#include "store/records/alarm.h"
#include "store/records/member.h"
#include "store/records/mvcc.h"
#include "store/records/record_frame.h"
#include "store/records/rules.h"
#include "store/records/times.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::store {
namespace {

StatusOr<std::shared_ptr<const Rules>> ReadRules(rocksdb::DB* db, const FamilyHandle& kv) {
  Rules rules;
  const auto load = [&rules](std::string_view key, std::string_view record) -> Status {
    RAFTKV_ASSIGN_OR_RETURN(const raftkvpb::Rule rule, DecodeRuleRecord(key, record));
    rules.Load(rule);
    return Status::Ok();
  };
  RAFTKV_RETURN_IF_ERROR(
      ForEachOfKind(db, kv.get(), kRuleKind, "kv: read the quotas and limits", load));
  return std::make_shared<const Rules>(std::move(rules));
}

}  // namespace

StatusOr<ClusterState> ReadClusterState(rocksdb::DB* db, const FamilyHandle& kv) {
  ClusterState state;
  std::string bytes;
  const rocksdb::Status status = db->Get(rocksdb::ReadOptions(), kv.get(), ConfigKey(), &bytes);
  if (!status.IsNotFound()) {
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "kv: read the configuration"));
    RAFTKV_ASSIGN_OR_RETURN(state.configuration, DecodeConfigRecord(bytes));
  }
  const rocksdb::Status dated = db->Get(rocksdb::ReadOptions(), kv.get(), CalendarKey(), &bytes);
  if (!dated.IsNotFound()) {
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(dated, "kv: read the calendar"));
    RAFTKV_ASSIGN_OR_RETURN(state.calendar, DecodeCalendarRecord(bytes));
  }
  const rocksdb::Status marked = db->Get(rocksdb::ReadOptions(), kv.get(), CopyMarkKey(), &bytes);
  if (!marked.IsNotFound()) {
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(marked, "kv: read the mark of a migration"));
    RAFTKV_ASSIGN_OR_RETURN(state.copy, DecodeCopyMark(CopyMarkKey(), bytes));
  }
  const auto load_alarm = [&state](std::string_view key, std::string_view record) {
    Alarm alarm;
    RAFTKV_RETURN_IF_ERROR(DecodeAlarmKey(key, &alarm.member, &alarm.type));
    state.alarms.insert(alarm);
    return DecodeEmptyRecord(key, record);
  };
  RAFTKV_RETURN_IF_ERROR(
      ForEachOfKind(db, kv.get(), kAlarmKind, "kv: read the alarms", load_alarm));
  RAFTKV_ASSIGN_OR_RETURN(state.rules, ReadRules(db, kv));
  return state;
}

StatusOr<std::vector<etcdserverpb::Member>> ReadMembers(rocksdb::DB* db, const FamilyHandle& kv) {
  std::vector<etcdserverpb::Member> members;
  const auto load = [&members](std::string_view key, std::string_view record) -> Status {
    RAFTKV_ASSIGN_OR_RETURN(const std::string_view bytes, DecodeMemberRecord(key, record));
    const bool is_member =
        members.emplace_back().ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
    return is_member ? Status::Ok() : BadRecord(key, "holds no member");
  };
  RAFTKV_RETURN_IF_ERROR(ForEachOfKind(db, kv.get(), kMemberKind, "kv: read the members", load));
  return members;
}

}  // namespace raftkv::store
