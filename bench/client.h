// A client of the load generator. It sends one request at a time and reuses its messages.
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
  // Everything must outlive the client.
  Client(const BenchOptions& options, Sources* sources, Channel* channel);
  // Sets what runs after each answer or failure.
  void SetOnEnd(std::function<void()> on_end) { on_end_ = std::move(on_end); }

  // Sends a request that was due at `start`; latency counts from there.
  void SendNext(Clock::time_point start, Clock::time_point now);
  // Sends the last request again.
  void SendAgain(Clock::time_point now);
  // Ends the request as one that took too long.
  void TimeOut();

  // When the request was due, and when it was sent last.
  Clock::time_point start() const { return start_; }
  Clock::time_point sent() const { return sent_; }
  // How it ended: gRPC's code, and what the server said of an error.
  int code() const { return code_; }
  const std::string& error() const { return error_; }
  // Whether a read or a delete found a key, or a comparison held.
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
