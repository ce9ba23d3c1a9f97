// Links a client's connection to the counts that `raftkvctl clients` shows.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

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
        certificate_(certificate.substr(0, kNameBytesMax)) {}
  ~ClientConnection() {
    if (counts_ != nullptr) --counts_->connections;
  }

  // Only the first call has an effect. Call it before the connection is given to a method.
  void NameProgram(std::string_view user_agent) {
    std::call_once(is_named_, [&] { program_ = user_agent.substr(0, kNameBytesMax); });
  }

 private:
  friend class ActivityRecorder;
  static constexpr size_t kNameBytesMax = 64;

  const uint64_t number_;
  const std::string address_;
  const std::string certificate_;
  std::once_flag is_named_;
  std::string program_;
  // Those of its last call. The recorder's shard for this connection guards them.
  std::string user_;
  std::shared_ptr<ClientCounts> counts_;
};

}  // namespace raftkv::server
