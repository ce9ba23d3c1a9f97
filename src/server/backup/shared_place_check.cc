#include "server/backup/shared_place_check.h"

#include "backup/beacon.h"

namespace raftkv::server {

Status SharedPlaceCheck::Judge(const backup::Series& stored, Index shipped, Clock::time_point now) {
  if (stored.mark_name.number == 0) {
    RAFTKV_ASSIGN_OR_RETURN(const bool is_there, backup::HasBeacon(place_, stored.name));
    if (is_there) return Status::Ok();
    return {Code::kNotFound, place_->name() + " lacks the series " + stored.name + " here"};
  }
  // A copy of the leader's directory has the series too, but does not follow it.
  if (claim_.series != stored.name || stored.mark_name.index >= claim_.shipped) {
    claim_ = {stored.name, shipped, now};
  }
  if (now - claim_.at < patience_) return Status::Ok();
  return {Code::kNotFound,
          place_->name() + " has only an old part of the series " + stored.name + " here"};
}

}  // namespace raftkv::server
