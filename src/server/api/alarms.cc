#include "server/api/alarms.h"

#include "common/etcd_errors.h"

namespace raftkv::server {

Status Alarms::CheckWrite() const {
  return store_->raised_alarms().corrupt ? ErrCorrupt() : Status::Ok();
}

Status Alarms::CheckRead() const {
  return store_->raised_alarms().self_corrupt ? ErrCorrupt() : Status::Ok();
}

}  // namespace raftkv::server
