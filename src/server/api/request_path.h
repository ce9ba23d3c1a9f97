// Carries out the requests of all services: sends writes through the log, and runs reads after a
// read barrier.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "common/worker_pool.h"
#include "rpc.pb.h"
#include "rpc/event_loop.h"
#include "server/admission/admission.h"
#include "server/api/read_lanes.h"
#include "server/api/request_context.h"
#include "server/loop/raft_access.h"
#include "start/wait.h"
#include "store/kv_store.h"
#include "store/records/apply_result.h"
#include "store/records/command.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class RequestPath {
 public:
  struct Options {
    ClusterId cluster;
    NodeId self;
    uint64_t request_bytes_max = 0;
  };

  // Keeps the pointers, which must outlive this object. `store` is the one that requests are
  // applied to. Reads of one key run on the thread of `event_loop` (null: the client's own) if they
  // need not wait. Reads that may be large run in `lanes`, and all others on `readers`.
  RequestPath(const Options& options, const store::KvStore* store, Admission* admission,
              RaftAccess* raft, const rpc::EventLoop* event_loop, WorkerPool* readers,
              ReadLanes* lanes);

  Admission* admission() const { return admission_; }

  // Sets all fields of `header` except the revision.
  void FillHeader(etcdserverpb::ResponseHeader* header) const;
  // Sets all fields of `header`, with the store's newest revision.
  void FillCurrentHeader(etcdserverpb::ResponseHeader* header) const {
    FillHeader(header);
    header->set_revision(store_->revision());
  }

  // Calls `write(request, context, done)` if there is room for what it adds, or if it is a retry.
  // Otherwise it gives `done` the refusal.
  template <typename Result, typename Request, typename Write>
  void Admit(const Admission::Growth& growth, Request&& request, const RequestContext& context,
             Done<Result> done, Write write);
  // Returns whether a write repeats one of its session, and so will change nothing. May wait for the disk.
  StatusOr<bool> IsRetry(const RequestContext& context) const;
  // These return the error for a request that the raised alarms forbid, or OK. As in etcd, one corrupt
  // member stops all changes of the data. Unlike in etcd, that member serves no reads either.
  Status CheckWritable() const {
    return store_->raised_alarms().corrupt ? ErrCorrupt() : CheckNotWithheld();
  }
  Status CheckReadable() const {
    return store_->raised_alarms().self_corrupt ? ErrCorrupt() : CheckNotWithheld();
  }
  // Makes both fail, while the member has reason to think its cluster split (start/decide_doubt.h).
  void Withhold(start::Wait reason) { withheld_ = reason; }
  Status CheckNotWithheld() const {
    const start::Wait reason = withheld_.load(std::memory_order_relaxed);
    return reason == start::Wait::kNone ? Status::Ok() : start::ErrWaits(reason);
  }
  bool lacks_space() const { return store_->raised_alarms().no_space; }

  // Proposes a command for a client and answers with what applying it returned. Learners refuse.
  // The connection's next write goes on now.
  template <typename Result, typename Request>
  void Submit(store::CommandType type, const Request& request, const RequestContext& context,
              Done<Result> done, std::span<const store::CountedQuota> quotas = {});

  // Says how to carry out a read.
  template <typename Result>
  struct Reading {
    using Response = FieldsOf<Result>;
    std::function<StatusOr<Response>()> read;
    // Does what `read` does without waiting for anything, or returns nullopt. May be null.
    std::function<std::optional<StatusOr<Response>>()> read_at_once;
    // Takes the place of `read` if the read may be large. It is run by ReadLanes, with the next two.
    // Only for a Large result.
    ReadLanes::Read<Response> scan;
    ReadOrigin origin;
    bool is_large = false;
    Done<Result> done;
  };
  // Carries out a read: at once if `serializable`, else when this node has applied everything that
  // was committed when the request came.
  template <typename Result>
  void Read(bool serializable, Reading<Result> reading);
  // Does the same for a small read, whose response gets the newest revision unless it has a header.
  template <typename Response>
  void Query(bool serializable, const RequestContext& context,
             std::function<StatusOr<Response>()> query, Done<Response> done) {
    const auto read = [this, query = std::move(query)] {
      const int64_t revision = store_->revision();
      StatusOr<Response> response = query();
      if (response.ok() && !response->has_header())
        response->mutable_header()->set_revision(revision);
      return response;
    };
    Read<Response>(serializable,
                   {.read = read, .origin = ReadOrigin::Of(context), .done = std::move(done)});
  }

  // Calls `done` with OK when this node has applied what it `needs` of the entries that were committed
  // before the call. In a cluster that was just restored, it first has the revision raised. `timeout`
  // is as for RaftAccess::ReadBarrier.
  void Barrier(ReadNeeds needs, std::function<void(Status)> done,
               std::chrono::milliseconds timeout = {}, Holder holder = {});

  Health health() const { return raft_->health(); }
  uint32_t feature_level() const { return raft_->feature_level(); }
  // Returns whether a call must wait with AwaitStart: for the replay of the log, or for the first
  // election if it requires a leader.
  bool IsStartingFor(const RequestContext& context) const {
    return !raft_->has_replayed() || (context.requires_leader && raft_->awaits_first_leader());
  }
  void AwaitStart(const RequestContext& context, std::function<void(Status)> done) {
    raft_->AwaitStart(context.requires_leader, std::move(done), context.holder());
  }

  // Returns the error for requests that only voters and standbys serve, or OK.
  Status CheckVoting() const;
  // Returns the error for a request that wants a leader while this node knows none, or OK.
  // During the first election it returns OK, because calls wait for that.
  Status CheckLeader(const RequestContext& context) const;

 private:
  // Returns the user to name in a command: none while authentication is off.
  std::optional<store::Caller> ToLog(const std::optional<store::Caller>& caller) const {
    return store_->auth_stamp() == 0 ? std::nullopt : caller;
  }
  // Returns an error for a command that would stop every replica when it is applied.
  static Status CheckApplicable(store::CommandType type, std::string_view command);
  // Moves the keys of a write's response to a file, if it is large.
  Status Spill(size_t response_bytes, Holder holder,
               const std::function<void(store::EncodedKeys*)>& move_keys, int64_t revision,
               Bulk* bulk) const;
  uint64_t NextRequestId() { return next_request_id_.fetch_add(1, std::memory_order_relaxed); }
  template <typename Result>
  void ReadNow(std::shared_ptr<Reading<Result>> reading);
  template <typename Result>
  void Answer(const Reading<Result>& reading, StatusOr<FieldsOf<Result>> response) const;

  const Options options_;
  const store::KvStore* const store_;
  Admission* const admission_;
  RaftAccess* const raft_;
  const rpc::EventLoop* const event_loop_;
  WorkerPool* const readers_;
  ReadLanes* const lanes_;
  // Ids must be unique among the requests that wait at the same time, over all nodes and restarts.
  // Counting from 64 random bits makes a collision as unlikely as a checksum's.
  std::atomic<uint64_t> next_request_id_;
  std::atomic<start::Wait> withheld_{start::Wait::kNone};
};

template <typename Result, typename Request, typename Write>
void RequestPath::Admit(const Admission::Growth& growth, Request&& request,
                        const RequestContext& context, Done<Result> done, Write write) {
  const Status room = admission_->Admit(growth, context.holder());
  if (room.ok()) return write(std::forward<Request>(request), context, std::move(done));
  if (!context.session.present()) return done(room, {});
  // The first attempt may have taken the last room. An event loop must not wait for the disk to tell.
  readers_->Post([=, this, request = std::forward<Request>(request)]() mutable {
    const StatusOr<bool> is_retry = IsRetry(context);
    if (is_retry.ok() && *is_retry) return write(std::move(request), context, std::move(done));
    done(is_retry.ok() ? room : is_retry.status(), {});
  });
}

template <typename Result, typename Request>
void RequestPath::Submit(store::CommandType type, const Request& request,
                         const RequestContext& context, Done<Result> done,
                         std::span<const store::CountedQuota> quotas) {
  if (Status status = CheckVoting(); !status.ok()) return done(std::move(status), {});
  if (request.ByteSizeLong() > options_.request_bytes_max) return done(ErrRequestTooLarge(), {});
  // The body is the end of a command, so it can be written in place. That saves a copy of the
  // value.
  std::string command = store::EncodeCommand(type, NextRequestId(), context.session, "",
                                             ToLog(context.caller), quotas);
  (void)request.AppendToString(&command);
  if (Status status = CheckApplicable(type, command); !status.ok())
    return done(std::move(status), {});
  EnterPhase(context.trace, Phase::kCommit);
  const Holder holder = context.holder();
  auto respond = [=, this, trace = context.trace,
                  done = std::move(done)](store::ApplyResult&& result) {
    if (trace != nullptr && result.committed_at != CallTrace::Clock::time_point())
      trace->Enter(Phase::kApply, result.committed_at);
    if (!result.status.ok()) {
      admission_->NoteIfTooManySessions(result.status);
      done(std::move(result.status), {});
      return;
    }
    auto* response = std::get_if<FieldsOf<Result>>(&result.response);
    if (response == nullptr) {
      // A session's first answer was to a request of another type: the client reused a sequence
      // number.
      done(InvalidArgument("raftkv: this session sequence was used for another kind of request"),
           {});
      return;
    }
    FillHeader(response->mutable_header());
    Result whole{std::move(*response)};
    Status kept;
    if constexpr (ResultTraits<Result>::kIsLarge) {
      const auto move_keys = [&whole](store::EncodedKeys* keys) {
        store::ForEachOperation(&whole.fields, [keys](auto* each) { keys->MoveFrom(each); });
      };
      kept = Spill(whole.fields.ByteSizeLong(), holder, move_keys, whole.fields.header().revision(),
                   &whole.bulk);
    }
    done(std::move(kept), std::move(whole));
  };
  // A lock's key that is removed late, or never, harms whoever gets the lock next.
  const Claim claim =
      context.queue_step == QueueStep::kLeave ? Claim{Claim::kOwn} : Claim::ForWrite(type, holder);
  // The call may be finished, and its context gone, before Write returns.
  const std::shared_ptr<WritePlace> place = context.write_place;
  raft_->Write(std::move(command), std::move(respond), claim, /*only_in=*/{},
               /*ends_at_commit=*/false, context.client_left);
  if (place != nullptr) place->LetNextGo();
}

template <typename Result>
void RequestPath::Answer(const Reading<Result>& reading,
                         StatusOr<FieldsOf<Result>> response) const {
  if (!response.ok()) return reading.done(response.status(), {});
  FillHeader(response->mutable_header());
  reading.done(Status::Ok(), Result{*std::move(response)});
}

// Reads on the event loop if possible, and otherwise on a reader thread. Waking a reader thread
// takes longer than reading a key from memory. But nothing on the event loop may wait for the disk,
// and many reads must not delay heartbeats.
template <typename Result>
void RequestPath::ReadNow(std::shared_ptr<Reading<Result>> reading) {
  if constexpr (ResultTraits<Result>::kIsLarge) {
    if (reading->scan) {
      const auto answer = [this, reading](Status status, Result&& result) {
        if (status.ok()) FillHeader(result.fields.mutable_header());
        reading->done(std::move(status), std::move(result));
      };
      return lanes_->Run<FieldsOf<Result>>(reading->origin, reading->is_large,
                                           std::move(reading->scan), answer);
    }
  }
  EnterPhase(reading->origin.trace, Phase::kRead);
  // Even a read from memory takes RocksDB's mutex, whose holder may be waiting for the disk.
  const rpc::EventLoop* const loop =
      event_loop_ != nullptr ? event_loop_ : rpc::EventLoop::OfClients();
  if (reading->read_at_once && loop != nullptr && loop->HasTime() &&
      health().cause != HealthCause::kLogHangs) {
    if (auto response = reading->read_at_once()) return Answer(*reading, *std::move(response));
  }
  readers_->Post([this, reading = std::move(reading)] { Answer(*reading, reading->read()); });
}

template <typename Result>
void RequestPath::Read(bool serializable, Reading<Result> reading) {
  Status status = CheckReadable();
  if (status.ok() && !serializable) status = CheckVoting();
  if (!status.ok()) return reading.done(std::move(status), {});
  auto shared = std::make_shared<Reading<Result>>(std::move(reading));
  if (serializable) return ReadNow(std::move(shared));
  EnterPhase(shared->origin.trace, Phase::kReadIndex);
  const Holder holder = shared->origin.holder;
  auto ready = [this, shared = std::move(shared)](Status confirmed) {
    if (confirmed.ok()) {
      ReadNow(shared);
    } else {
      shared->done(std::move(confirmed), {});
    }
  };
  if (rpc::EventLoop* const loop = rpc::EventLoop::OfClients()) {
    raft_->ReadBarrierOn(loop, std::move(ready), holder);
  } else {
    raft_->ReadBarrier(std::move(ready), {}, {Claim::kClient, holder});
  }
}

}  // namespace raftkv::server
