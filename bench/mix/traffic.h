// Sends the writes and gets of Kubernetes' API server, in an open loop.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "bench/mix/balancer.h"
#include "bench/mix/records.h"
#include "rpc.pb.h"

namespace raftkv::bench::mix {

// Makes `txn` succeed only if the key has this mod_revision, and get the key otherwise.
void CompareOrGet(const std::string& key, int64_t revision, etcdserverpb::TxnRequest* txn);

// An object has at most one request at a time, so every comparison and get has a known result. A
// request is repeated until it has a response; its comparison keeps it from taking effect twice.
//
// The stamp of a write is the time when it was due, which tells a watch how late its event is.
//
// Use this class only on the balancer's thread. It must live until the process ends.
class Traffic final : private UnaryCall::Caller {
 public:
  Traffic(const Objects* objects, Balancer* balancer, Records* records, int event_ttl_seconds);

  // Adds an object that exists.
  void Add(Resource resource, const Version& version) { idle_[resource].push_back(version); }
  // At 0, only the requests that are already due are still sent.
  void SetRate(double writes_per_second);
  // Sends what is due, and returns when it must be called again.
  Clock::time_point Turn();

 private:
  enum class Verb { kCreate, kUpdate, kDelete, kGet };
  struct Job {
    Verb verb;
    Resource resource;
    Clock::time_point due;
  };
  struct Request final : UnaryCall::Caller {
    void OnCallEnd() override { traffic->OnResponse(this); }

    Traffic* traffic = nullptr;
    Job job;
    Version before;
    uint64_t stamp = kNoValue;
    int failures = 0;
    std::optional<UnaryCall> call;
  };
  struct Lease {
    int64_t id = 0;
    Clock::time_point requested;
    Clock::time_point reused_until;
    int room = 0;  // for more objects
  };

  // Returns false if all objects of the job's resource are busy.
  bool Start(const Job& job);
  void Send(Request* request);
  void MakeWrite(const Request& request);
  void SendLater(Request* request);
  void OnResponse(Request* request);
  void OnWritten(const Request& request);
  // Returns false if the request has to wait for a new lease.
  bool UseLease(Request* request, Channel* channel);
  void OnCallEnd() override;  // of grant_

  const Objects* const objects_;
  Balancer* const balancer_;
  Records* const records_;
  const int event_ttl_seconds_;
  Rng rng_{1};

  std::vector<Job> cycle_;
  size_t jobs_ = 0;
  std::optional<Schedule> schedule_;
  std::deque<Job> due_;
  PerResource<std::deque<Version>> idle_;
  PerResource<uint32_t> created_{};
  uint64_t last_stamp_ = 0;
  std::vector<Request> requests_;
  std::vector<Request*> free_;
  etcdserverpb::TxnRequest txn_;  // kept for its memory

  Lease lease_;
  std::optional<UnaryCall> grant_;
  std::vector<Request*> awaiting_lease_;
};

}  // namespace raftkv::bench::mix
