// Sends the requests of one client of the load generator, one at a time, and reuses its messages.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "bench/channel.h"
#include "bench/options.h"
#include "bench/schedule.h"
#include "bench/unary_call.h"
#include "rpc.pb.h"

namespace raftkv::bench {

// Gives all clients of a run their keys and values.
struct Sources {
  explicit Sources(const BenchOptions& options);

  LoadOrder load;
  KeyChooser keys;
  Values values;
  Rng mix;
};

class Client final : public UnaryCall::Caller {
 public:
  // Creates an idle client. All arguments must outlive it.
  Client(const BenchOptions& options, Sources* sources, Channel* channel);
  // Sets what runs after each answer or failure.
  void SetOnEnd(std::function<void()> on_end) { on_end_ = std::move(on_end); }

  // Sends a request that was due at `start`; latency counts from there.
  void SendNext(Clock::time_point start, Clock::time_point now);
  // Sends the last request again.
  void SendAgain(Clock::time_point now);
  // Ends the request as one that took too long.
  void TimeOut();

  // These return when the request was due, and when it was last sent.
  Clock::time_point start() const { return start_; }
  Clock::time_point sent() const { return sent_; }
  // These return how the request ended: gRPC's status code, and the server's error message.
  int code() const { return code_; }
  const std::string& error() const { return error_; }
  // Returns whether a read or a delete found a key, or a comparison held.
  bool found() const;

 private:
  enum class Method { kPut, kRange, kDelete, kTxn };

  void OnCallEnd() override;
  google::protobuf::Message* response();
  void MakePut(uint64_t key, etcdserverpb::PutRequest* put);
  void MakeRange();
  void MakeTxn();
  void MakeLoad();

  const BenchOptions& options_;
  Sources* const sources_;
  Channel* const channel_;
  std::function<void()> on_end_;

  Method method_ = Method::kPut;
  Clock::time_point start_;
  Clock::time_point sent_;
  std::unique_ptr<UnaryCall> call_;
  int code_ = 0;
  std::string error_;
  etcdserverpb::PutRequest put_;
  etcdserverpb::PutResponse put_response_;
  etcdserverpb::RangeRequest range_;
  etcdserverpb::RangeResponse range_response_;
  etcdserverpb::DeleteRangeRequest delete_;
  etcdserverpb::DeleteRangeResponse delete_response_;
  etcdserverpb::TxnRequest txn_;
  etcdserverpb::TxnResponse txn_response_;
};

}  // namespace raftkv::bench
