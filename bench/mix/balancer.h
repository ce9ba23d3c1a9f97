// Spreads calls over the members that are connected, as etcd's client does.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bench/channel.h"

namespace raftkv::bench::mix {

inline constexpr std::string_view kRangePath = "/etcdserverpb.KV/Range";
inline constexpr std::string_view kTxnPath = "/etcdserverpb.KV/Txn";
inline constexpr auto kRetryAfter = std::chrono::milliseconds(25);

// Has its own thread, and its own connection to each member. It must live until the process ends.
class Balancer {
 public:
  Balancer(const char* thread_name, const tls::CertificateFiles* certificates,
           rpc::Fields metadata);

  rpc::EventLoop& loop() { return loop_; }
  // Returns the channel of `member`, or else the next connected one in turn. Returns null if there
  // is no such connection. Call it on the loop's thread.
  Channel* Pick(std::optional<size_t> member = std::nullopt);

  // The remaining functions block, and are for other threads.

  void RunOnLoop(const std::function<void()>& task);
  // Names the members that get new calls. Calls to the others go on.
  void SetMembers(const std::vector<Url>& urls);
  // Returns a call that has ended. Tries again for a minute after errors that may pass.
  std::unique_ptr<UnaryCall> Call(std::string_view path, const google::protobuf::Message& request,
                                  std::optional<size_t> member = std::nullopt);

 private:
  rpc::EventLoop loop_;
  rpc::ByteStreams streams_;
  const rpc::Fields metadata_;
  std::map<std::string, std::unique_ptr<Channel>> channels_;  // by URL
  std::vector<Channel*> members_;
  size_t turn_ = 0;
};

// Returns the response of a call that the run can't do without. Ends the process if it has failed.
const std::string& ResponseOrExit(const UnaryCall& call);
[[noreturn]] void Exit(const std::string& why);

}  // namespace raftkv::bench::mix
