#include "server/view/local_member.h"

#include <algorithm>
#include <optional>

#include "common/random_id.h"

namespace raftkv::server {

void LocalMember::ProposeAlarm(NodeId member, etcdserverpb::AlarmType type, bool raise) {
  etcdserverpb::AlarmRequest request;
  request.set_action(raise ? etcdserverpb::AlarmRequest::ACTIVATE
                           : etcdserverpb::AlarmRequest::DEACTIVATE);
  request.set_memberid(member.value());
  request.set_alarm(type);
  Propose(store::CommandType::kAlarm, request.SerializeAsString(), Term(), [](const Status&) {});
}

bool LocalMember::has_space_alarm() const {
  return std::ranges::any_of(state()->Alarms(), [this](const etcdserverpb::AlarmMember& alarm) {
    return alarm.alarm() == etcdserverpb::NOSPACE && alarm.memberid() == id().value();
  });
}

StatusOr<int64_t> LocalMember::RevisionMadeBy(uint64_t clock_ms) const {
  RAFTKV_ASSIGN_OR_RETURN(const auto times, state()->ReadTimes());
  return times->MadeBy(clock_ms);
}

StatusOr<Index> LocalMember::DurableApplied() const {
  RAFTKV_ASSIGN_OR_RETURN(const store::AppliedRecord durable, state()->DurableApplied());
  return durable.position.index;
}

StatusOr<HashKvAnswer> LocalMember::HashState(const ShouldStop& should_stop) const {
  RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::Hash hash, state()->HashAt(0, should_stop));
  return AnswerOf(hash, applied());
}

std::string LocalMember::EncodeOwn(store::CommandType type, const std::string& body) const {
  std::optional<store::Caller> caller;
  if (state()->auth_stamp() != 0) caller.emplace();
  return store::EncodeCommand(type, RandomId(), {}, body, caller);
}

}  // namespace raftkv::server
