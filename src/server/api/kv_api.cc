#include "server/api/kv_api.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "common/etcd_errors.h"
#include "store/mvcc/delete_count.h"
#include "store/validate.h"

namespace raftkv::server {
namespace {

// Over HTTP, hundreds of values can wait to be turned into JSON, and nothing counts them until then.
Done<etcdserverpb::RangeResponse> RefuseLargeIfShort(const MemoryBudget* memory,
                                                     Done<etcdserverpb::RangeResponse> done) {
  return [memory, done = std::move(done)](Status status, etcdserverpb::RangeResponse&& response) {
    constexpr size_t kMargin = 24;  // for the JSON of this answer, and of those that wait before it
    const size_t bytes = response.kvs().empty() ? 0 : response.kvs(0).value().size();
    if (bytes > MemoryBudget::kSmallBytes && memory->HeadroomBytes() < kMargin * bytes)
      return done(ErrTooManyRequests(), {});
    done(std::move(status), std::move(response));
  };
}

// A write's response can't be refused or made again, so its keys go to a file if they are large, or
// if many responses wait for their clients already.
template <typename Response>
Done<Response> SpillIfLarge(const ReadLanes* lanes, store::EncodedKeys* keys, Done<Response> done) {
  if (keys == nullptr || lanes->spill_space() == nullptr) return done;
  return [lanes, keys, done = std::move(done)](Status status, Response&& response) {
    const MemoryBudget& memory = lanes->memory();
    const size_t bytes = response.ByteSizeLong();
    if (bytes > MemoryBudget::kSmallBytes &&
        4 * bytes + memory.used(MemoryBudget::kConnections) > memory.pool_bytes() / 4) {
      keys->SpillTo(lanes->spill_space(), /*memory_max=*/0);
      store::ForEachOperation(&response, [keys](auto* operation) { keys->MoveFrom(operation); });
      // On a full disk they stay in memory, where the next write's response must still find room.
      const size_t kept = keys->memory_bytes();
      if (kept > store::kWriteAnswerBytesMax / 16 &&
          kept + memory.used(MemoryBudget::kConnections) > memory.pool_bytes() &&
          memory.SpareBytes() < kept) {
        keys->Clear();
        return done(ErrAnswerTooLarge(response.header().revision()), {});
      }
    }
    done(std::move(status), std::move(response));
  };
}

// Such a member holds a whole delete in memory, and probably has the same limit as this one.
bool HasMemberWithoutSlices(const store::KvStore& store) {
  return std::ranges::any_of(store.Members(), [](const etcdserverpb::Member& member) {
    return member.feature_level() < store::kFeatureLevelOfSlices;
  });
}

// Returns whether any branch of the transaction puts something.
bool Puts(const etcdserverpb::TxnRequest& txn) {
  const auto puts = [](const auto& operations) {
    for (const etcdserverpb::RequestOp& op : operations) {
      if (op.has_request_put() || (op.has_request_txn() && Puts(op.request_txn()))) return true;
    }
    return false;
  };
  return puts(txn.success()) || puts(txn.failure());
}

}  // namespace

template <typename Request, typename Response>
void KvApi::Write(store::CommandType type, const Request& request, const RequestContext& context,
                  Done<Response> done) {
  if (Status status = alarms_->CheckWrite(); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  if constexpr (std::is_same_v<Request, etcdserverpb::PutRequest> ||
                std::is_same_v<Request, etcdserverpb::TxnRequest>) {
    quotas_->Submit(type, request, context, std::move(done));
  } else {
    path_->Submit(type, request, context, std::move(done));
  }
}

template <typename Request, typename Response>
void KvApi::WriteIfFew(store::CommandType type, Request request, const RequestContext& context,
                       Done<Response> done) {
  done = SpillIfLarge(lanes_, context.encoded_keys, std::move(done));
  if (!store::DeletesRanges(request)) {
    Write(type, request, context, std::move(done));
    return;
  }
  const auto shared = std::make_shared<const Request>(std::move(request));
  // The check may wait for a long time. If the client has left by then, nothing is deleted.
  lanes_->Run(
      {.holder = context.holder(), .client_left = context.client_left, .trace = context.trace},
      /*is_large=*/false,
      [this, shared](const store::MayGoOn& may_go_on) {
        store::DeleteLimits limits;
        const MemoryBudget& memory = lanes_->memory();
        if (HasMemberWithoutSlices(*store_))
          limits.memory_max = std::max(memory.pool_bytes(), memory.HeadroomBytes());
        return store_->CheckDeletes(*shared, may_go_on, limits);
      },
      [this, type, shared, context, done = std::move(done)](const Status& checked) {
        if (checked.ok()) {
          Write(type, *shared, context, done);
        } else {
          done(checked, {});
        }
      });
}

void KvApi::Range(etcdserverpb::RangeRequest request, const RequestContext& context,
                  Done<etcdserverpb::RangeResponse> done) {
  if (Status status = store::Validate(request); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  const auto shared = std::make_shared<const etcdserverpb::RangeRequest>(std::move(request));
  RequestPath::Reading<etcdserverpb::RangeResponse> reading;
  if (shared->range_end().empty()) {
    reading.read = [this, shared] { return store_->Range(*shared); };
    reading.read_at_once = [this, shared] { return store_->GetInMemory(*shared); };
    if (!context.is_grpc) done = RefuseLargeIfShort(&lanes_->memory(), std::move(done));
  } else {
    store::ReadLimits limits{.page_bytes = context.page_bytes};
    if (context.encoded_keys != nullptr && store::IsInKeyOrder(*shared)) {
      limits.encoded = context.encoded_keys;
      limits.answer_bytes_max = store::kEncodedAnswerBytesMax;
    }
    reading.scan = [this, shared, limits,
                    keys = context.encoded_keys](const store::MayGoOn& may_go_on) {
      store::ReadLimits supervised = limits;
      supervised.may_go_on = may_go_on;
      if (supervised.encoded == nullptr) supervised.encoded = IfSpilling(keys);
      return store_->Range(*shared, supervised);
    };
    reading.is_large = context.page_bytes > ReadLanes::kSmallBytesMax;
  }
  reading.origin = ReadOrigin::Of(context);
  reading.done = std::move(done);
  path_->Read(shared->serializable(), std::move(reading));
}

void KvApi::Put(etcdserverpb::PutRequest request, const RequestContext& context,
                Done<etcdserverpb::PutResponse> done) {
  Status status = store::Validate(request);
  if (status.ok()) status = alarms_->CheckPut();
  if (!status.ok()) {
    done(std::move(status), {});
    return;
  }
  if (request.prev_kv()) done = SpillIfLarge(lanes_, context.encoded_keys, std::move(done));
  Write(store::CommandType::kPut, request, context, std::move(done));
}

void KvApi::DeleteRange(etcdserverpb::DeleteRangeRequest request, const RequestContext& context,
                        Done<etcdserverpb::DeleteRangeResponse> done) {
  if (Status status = store::Validate(request); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  WriteIfFew(store::CommandType::kDeleteRange, std::move(request), context, std::move(done));
}

void KvApi::Txn(etcdserverpb::TxnRequest request, const RequestContext& context,
                Done<etcdserverpb::TxnResponse> done) {
  if (Status status = store::Validate(request, txn_ops_max_); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  // A session counts every request that carries a sequence number, reads too, so such a transaction
  // goes through the log.
  if (store::IsReadOnly(request) && !context.session.present()) {
    context.EndWrite();
    const bool serializable = store::IsSerializable(request);
    RequestPath::Reading<etcdserverpb::TxnResponse> reading;
    const auto shared = std::make_shared<const etcdserverpb::TxnRequest>(std::move(request));
    reading.scan = [this, shared, keys = context.encoded_keys](const store::MayGoOn& may_go_on) {
      return store_->ReadOnlyTxn(*shared, {.may_go_on = may_go_on, .encoded = IfSpilling(keys)});
    };
    reading.origin = ReadOrigin::Of(context);
    reading.done = std::move(done);
    path_->Read(serializable, std::move(reading));
    return;
  }
  if (Status status = alarms_->CheckPut(); !status.ok() && Puts(request)) {
    done(std::move(status), {});
    return;
  }
  WriteIfFew(store::CommandType::kTxn, std::move(request), context, std::move(done));
}

void KvApi::Compact(etcdserverpb::CompactionRequest request, const RequestContext& context,
                    Done<etcdserverpb::CompactionResponse> done) {
  if (!request.physical()) {
    Write(store::CommandType::kCompact, request, context, std::move(done));
    return;
  }
  Done<etcdserverpb::CompactionResponse> when_logical =
      [this, revision = request.revision(), done = std::move(done)](
          Status status, etcdserverpb::CompactionResponse&& response) {
        if (!status.ok()) {
          done(std::move(status), {});
          return;
        }
        auto answer = std::make_shared<etcdserverpb::CompactionResponse>(std::move(response));
        apply_loop_->WhenCompacted(revision, [answer, done](bool compacted) {
          if (compacted) {
            done(Status::Ok(), std::move(*answer));
          } else {
            done(ErrStopped(), {});
          }
        });
      };
  Write(store::CommandType::kCompact, request, context, std::move(when_logical));
}

}  // namespace raftkv::server
