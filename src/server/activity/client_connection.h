// Holds what a connection's calls share: the order of its writes, and the counts that
// `raftkvctl clients` shows.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "common/shares/holder.h"
#include "rpc/slot.h"
#include "server/admission/write_order.h"

namespace raftkv::server {

struct ClientCounts {
  std::atomic<uint64_t> connections{0};
  std::atomic<uint64_t> watches{0};
  std::atomic<uint64_t> calls{0};
  std::atomic<uint64_t> failed_calls{0};
  std::atomic<uint64_t> request_bytes{0};
  std::atomic<uint64_t> answer_bytes{0};
};

// Lives as long as the connection or any of its calls.
class ClientConnection {
 public:
  ClientConnection(uint64_t number, std::string address, std::string_view certificate)
      : number_(number),
        address_(std::move(address)),
        certificate_(certificate.substr(0, kNameBytesMax)),
        key_without_user_(ClientKey({}, certificate, WithoutPort(address_))) {}
  ~ClientConnection() {
    if (counts_ != nullptr) --counts_->connections;
  }

  // Call it before the connection is given to a method. The slot may be null.
  void SetSlot(std::shared_ptr<rpc::Slot> slot) { slot_ = std::move(slot); }
  const rpc::Slot* slot() const { return slot_.get(); }

  // Only the first call has an effect. Call it before the connection is given to a method.
  void NameProgram(std::string_view user_agent) {
    std::call_once(is_named_, [&] { program_ = user_agent.substr(0, kNameBytesMax); });
  }

  // Returns who holds the shares of a call by `user`, which is empty without a login.
  Holder HolderFor(std::string_view user) const {
    return {user.empty() ? key_without_user_ : ClientKey(user, {}, {}), number_};
  }
  // Returns the same for the user of the last call, for work whose user is not known yet.
  Holder holder() const { return {last_key_.load(std::memory_order_relaxed), number_}; }

  // Returns the place of a write that has just arrived.
  std::shared_ptr<WritePlace> QueueWrite(const TaskLoop& clock) const {
    return std::make_shared<WritePlace>(writes_, clock);
  }
  // Returns whose rate limits a call by `user` is subject to.
  rpc::ConnectionOwner OwnerFor(std::string_view user) const {
    return {std::string(WithoutPort(address_)), certificate_, std::string(user)};
  }

 private:
  friend class ActivityRecorder;
  static constexpr size_t kNameBytesMax = 64;

  const uint64_t number_;
  const std::string address_;
  const std::string certificate_;
  const uint64_t key_without_user_;
  std::atomic<uint64_t> last_key_{key_without_user_};
  const std::shared_ptr<WriteOrder> writes_ = std::make_shared<WriteOrder>();
  std::shared_ptr<rpc::Slot> slot_;
  std::once_flag is_named_;
  std::string program_;
  // Those of its last call. The recorder's shard for this connection guards them.
  std::string user_;
  std::shared_ptr<ClientCounts> counts_;
};

}  // namespace raftkv::server
