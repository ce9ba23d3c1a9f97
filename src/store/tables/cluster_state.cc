#include "store/tables/cluster_state.h"

#include <string>
#include <string_view>
#include <utility>

#include <rocksdb/options.h>

#include "store/records/alarm.h"
#include "store/records/member.h"
#include "store/records/mvcc.h"
#include "store/records/rules.h"
#include "store/records/times.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::store {
namespace {

StatusOr<std::shared_ptr<const Rules>> ReadRules(rocksdb::DB* db, const FamilyHandle& kv) {
  Rules rules;
  const BoundedIterator it(db, kv.get(), std::string(1, kRuleKind + 1));
  for (it->Seek(std::string(1, kRuleKind)); it->Valid(); it->Next()) {
    RAFTKV_ASSIGN_OR_RETURN(const raftkvpb::Rule rule,
                            DecodeRuleRecord(it->key().ToStringView(), it->value().ToStringView()));
    rules.Load(rule);
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the quotas and limits"));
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
  const BoundedIterator it(db, kv.get(), std::string(1, kAlarmKind + 1));
  for (it->Seek(std::string(1, kAlarmKind)); it->Valid(); it->Next()) {
    const std::string_view key(it->key().data(), it->key().size());
    Alarm alarm;
    RAFTKV_RETURN_IF_ERROR(DecodeAlarmKey(key, &alarm.member, &alarm.type));
    RAFTKV_RETURN_IF_ERROR(DecodeEmptyRecord(key, {it->value().data(), it->value().size()}));
    state.alarms.insert(alarm);
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the alarms"));
  RAFTKV_ASSIGN_OR_RETURN(state.rules, ReadRules(db, kv));
  return state;
}

}  // namespace raftkv::store
