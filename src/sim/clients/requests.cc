#include "sim/clients/requests.h"

#include <memory>
#include <optional>
#include <utility>

#include "common/coding.h"
#include "common/etcd_errors.h"
#include "store/rights/authorize.h"

namespace raftkv::sim {
namespace {

template <typename Request>
Status AuthorizeBody(const store::Rights& rights, const std::string& body) {
  Request request;
  RAFTKV_CHECK(request.ParseFromString(body), "the simulator's own request");
  return store::Authorize(rights, request);
}

// Checks whether the node accepts a user's write, and sets `caller` if authentication is on.
// Works like Gate, except that the node does not catch up with the cluster first.
Status Admit(const Host& host, const std::string& user, store::CommandType type,
             const std::string& body, std::optional<store::Caller>* caller) {
  const bool adds_data = type == store::CommandType::kPut || type == store::CommandType::kTxn;
  if (adds_data && host.node.store().raised_alarms().no_space) return ErrNoSpace();
  if (host.node.store().applied().awaits_raise) return ErrNoLeader();
  const std::shared_ptr<const store::AuthState> state = host.node.store().auth();
  if (!state->enabled()) return Status::Ok();
  const store::User* const known = state->FindUser(user);
  if (known == nullptr) return ErrPermissionDenied();
  *caller = store::Caller{user, known->credential};
  switch (type) {
    case store::CommandType::kPut:
      return AuthorizeBody<etcdserverpb::PutRequest>(*known->rights, body);
    case store::CommandType::kDeleteRange:
      return AuthorizeBody<etcdserverpb::DeleteRangeRequest>(*known->rights, body);
    case store::CommandType::kTxn:
      return AuthorizeBody<etcdserverpb::TxnRequest>(*known->rights, body);
    default:
      return Status::Ok();  // decided when it is applied
  }
}

}  // namespace

uint64_t Requests::Expect(Done done) {
  const uint64_t request = world_->NewId();
  waiting_[request] = std::move(done);
  return request;
}

void Requests::WriteAs(Host* host, const std::string& user, uint64_t request,
                       store::CommandType type, const store::SessionRef& session,
                       const std::string& body) {
  std::optional<store::Caller> caller;
  if (Status refusal = Admit(*host, user, type, body, &caller); !refusal.ok()) {
    GiveAnswer({.request = request, .status = std::move(refusal)});
    return;
  }
  host->node.Write(request, store::EncodeCommand(type, request, session, body, caller));
}

void Requests::Write(Host* host, store::CommandType type, const google::protobuf::MessageLite& body,
                     Done done) {
  host->Later(0, [=, this, request = Expect(std::move(done)), bytes = body.SerializeAsString()] {
    WriteAs(host, "root", request, type, {}, bytes);
  });
}

std::string Requests::NewNoise(size_t bytes) {
  std::string value = NewValue();
  while (value.size() < bytes) AppendVarint(&value, world_->rng.Next());
  return value;
}

void Requests::GiveAnswer(Answer answer) {
  world_->At(world_->Latency(), [this, answer = std::move(answer)] {
    const auto it = waiting_.find(answer.request);
    if (it == waiting_.end()) return;
    const Done done = std::move(it->second);
    waiting_.erase(it);
    done(answer);
  });
}

}  // namespace raftkv::sim
