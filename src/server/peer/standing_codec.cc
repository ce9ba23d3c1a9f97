#include "server/peer/standing_codec.h"

#include "common/membership_codec.h"
#include "common/url.h"
#include "store/records/command.h"

namespace raftkv::server {
namespace {

// A later version may send more values.
template <typename Enum>
Enum Known(uint32_t number, Enum last) {
  return number <= static_cast<uint32_t>(last) ? static_cast<Enum>(number) : Enum();
}

template <typename Message>
std::optional<Message> ParseIfSet(const std::string& bytes) {
  Message message;
  if (bytes.empty() || !message.ParseFromString(bytes)) return std::nullopt;
  return message;
}

}  // namespace

void SetHistory(uint64_t cluster, const std::string& encoded, start::Standing* standing) {
  const StatusOr<ClusterHistory> history = DecodeClusterHistory(encoded);
  standing->knows_histories = history.ok();
  standing->history = history.ok() ? *history : ClusterHistory();
  standing->history.cluster = ClusterId(cluster);
}

start::Urls CanonicalUrls(const google::protobuf::RepeatedPtrField<std::string>& texts) {
  start::Urls urls;
  for (const std::string& text : texts) {
    const StatusOr<Url> url = ParseUrl(text);
    urls.push_back(url.ok() ? url->ToString() : text);
  }
  return urls;
}

peer::v1::StandingResponse EncodeStanding(const start::Standing& standing, int64_t wall_ms) {
  peer::v1::StandingResponse message;
  message.set_cluster(standing.history.cluster.value());
  message.set_name(standing.name);
  message.set_leader(standing.leader.value());
  message.mutable_last()->set_index(standing.last.index.value());
  message.mutable_last()->set_term(standing.last.term.value());
  message.set_history(EncodeClusterHistory(standing.history));
  message.set_member(standing.member.value());
  for (const std::string& url : standing.peer_urls) message.add_peer_urls(url);
  message.set_revision(standing.revision);
  message.set_wall_ms(wall_ms);
  message.mutable_last_write()->set_index(standing.last_write.index.value());
  message.mutable_last_write()->set_term(standing.last_write.term.value());
  message.set_worked_ms(standing.worked_ms);
  message.set_is_damaged(standing.is_damaged);
  message.set_outline(standing.outline.Encode());
  message.set_rollback(static_cast<uint32_t>(standing.rollback));
  message.set_has_acknowledged(standing.has_acknowledged);
  if (standing.goes_on_alone) message.set_goes_on_alone(standing.member.value());
  message.set_membership(EncodeMembership(standing.membership));
  message.set_wait(static_cast<uint32_t>(standing.wait));
  message.set_why(standing.why);
  message.set_is_contradicted(standing.is_contradicted);
  message.set_run(standing.run);
  message.set_applied_ms(standing.applied_ms);
  message.set_heard_leader_ms(standing.heard_leader_ms);
  message.set_feature_level(store::kFeatureLevel);
  return message;
}

start::Standing DecodeStanding(const peer::v1::StandingResponse& message) {
  start::Standing standing{message.name(), NodeId(message.member()),
                           CanonicalUrls(message.peer_urls())};
  SetHistory(message.cluster(), message.history(), &standing);
  standing.leader = NodeId(message.leader());
  standing.last = {Index(message.last().index()), Term(message.last().term())};
  standing.revision = message.revision();
  standing.last_write = {Index(message.last_write().index()), Term(message.last_write().term())};
  standing.worked_ms = message.worked_ms();
  standing.is_damaged = message.is_damaged();
  standing.outline = raft::LogOutline::Decode(message.outline());
  standing.rollback = Known(message.rollback(), start::Rollback::kEmpty);
  standing.has_acknowledged = message.has_acknowledged();
  standing.goes_on_alone = message.member() != 0 && message.goes_on_alone() == message.member();
  if (auto members = DecodeMembership(message.membership()); members.ok())
    standing.membership = *std::move(members);
  standing.wait = Known(message.wait(), start::kLastWait);
  standing.why = message.why();
  standing.is_contradicted = message.is_contradicted();
  standing.run = message.run();
  standing.applied_ms = message.applied_ms();
  standing.heard_leader_ms = message.heard_leader_ms();
  standing.tells_level = message.feature_level() != 0;
  return standing;
}

peer::v1::StandingResponse EncodeAnswer(const start::Peer& answer, int64_t wall_ms) {
  peer::v1::StandingResponse message;
  if (answer.standing) {
    message = EncodeStanding(*answer.standing, wall_ms);
  } else {
    if (const std::optional<start::Waiting>& waiting = answer.waiting) {
      if (waiting->data) message = EncodeStanding(*waiting->data, wall_ms);
      message.set_name(waiting->name);
      message.mutable_peer_urls()->Assign(waiting->peer_urls.begin(), waiting->peer_urls.end());
      message.set_wait(static_cast<uint32_t>(waiting->wait));
      message.set_why(waiting->why);
      message.set_contents(static_cast<uint32_t>(waiting->contents));
    }
    message.set_has_no_data(true);
    message.set_rollback(static_cast<uint32_t>(answer.without_data));
  }
  if (answer.request) message.set_request(answer.request->SerializeAsString());
  if (answer.response) message.set_response(answer.response->SerializeAsString());
  return message;
}

void DecodeAnswer(const peer::v1::StandingResponse& message, start::Peer* peer) {
  peer->request = ParseIfSet<raftkvpb::RecoverRequest>(message.request());
  peer->response = ParseIfSet<raftkvpb::RecoverResponse>(message.response());
  const start::Standing standing = DecodeStanding(message);
  if (!message.has_no_data()) {
    peer->standing = standing;
    return;
  }
  peer->without_data = standing.rollback;
  if (standing.peer_urls.empty()) return;
  peer->waiting = {standing.name, standing.peer_urls, standing.wait, standing.why,
                   Known(message.contents(), start::Contents::kSound)};
  if (!message.history().empty()) peer->waiting->data = standing;
}

}  // namespace raftkv::server
