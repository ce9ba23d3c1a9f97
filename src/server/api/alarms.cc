#include "server/api/alarms.h"

#include "common/etcd_errors.h"

namespace raftkv::server {

bool Alarms::Has(NodeId member, etcdserverpb::AlarmType type) const {
  for (const etcdserverpb::AlarmMember& alarm : store_->Alarms()) {
    if (alarm.alarm() == type && alarm.memberid() == member.value()) return true;
  }
  return false;
}

Status Alarms::CheckPut() const {
  return store_->raised_alarms().no_space ? ErrNoSpace() : Status::Ok();
}

Status Alarms::CheckWrite() const {
  return store_->raised_alarms().corrupt ? ErrCorrupt() : Status::Ok();
}

Status Alarms::CheckRead() const {
  return store_->raised_alarms().self_corrupt ? ErrCorrupt() : Status::Ok();
}

}  // namespace raftkv::server
