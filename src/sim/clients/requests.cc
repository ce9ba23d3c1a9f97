#include "sim/clients/requests.h"

#include <utility>

#include "common/coding.h"

namespace raftkv::sim {

uint64_t Requests::Expect(Done done) {
  const uint64_t request = world_->NewId();
  waiting_[request] = std::move(done);
  return request;
}

void Requests::Call(Host* host, std::string_view path, const google::protobuf::MessageLite& body,
                    Done done) {
  host->Later(0, [host, call = ClientCall{Expect(std::move(done)), path,
                                          body.SerializeAsString()}] { host->node.Call(call); });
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
