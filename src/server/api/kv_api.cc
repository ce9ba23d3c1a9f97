#include "server/api/kv_api.h"

#include <algorithm>
#include <memory>
#include <type_traits>
#include <utility>

#include "common/etcd_errors.h"
#include "store/mvcc/delete_count.h"
#include "store/quotas/growth.h"
#include "store/validate.h"

namespace raftkv::server {

template <typename Request, typename Response>
void KvApi::Write(store::CommandType type, const Request& request, const RequestContext& context,
                  Done<Response> done) {
  if (Status status = path_->CheckWritable(); !status.ok()) return done(std::move(status), {});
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
  if (!store::DeletesRanges(request)) return Write(type, request, context, std::move(done));
  const auto shared = std::make_shared<const Request>(std::move(request));
  // The check may wait for a long time. If the client has left by then, nothing is deleted.
  lanes_->Run(
      {.holder = context.holder(), .client_left = context.client_left, .trace = context.trace},
      /*is_large=*/false,
      [this, shared](const store::MayGoOn& may_go_on) {
        Status checked = store_->CheckDeletes(*shared, may_go_on);
        path_->admission()->NoteIfNoSpace(checked);
        return checked;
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
                  Done<Large<etcdserverpb::RangeResponse>> done) {
  const auto shared = std::make_shared<const etcdserverpb::RangeRequest>(std::move(request));
  RequestPath::Reading<Large<etcdserverpb::RangeResponse>> reading;
  if (shared->range_end().empty()) {
    reading.read = [this, shared] { return store_->Range(*shared); };
    reading.read_at_once = [this, shared] { return store_->GetInMemory(*shared); };
    if (!context.is_grpc) {
      done = [this, holder = context.holder(), done = std::move(done)](
                 Status status, Large<etcdserverpb::RangeResponse>&& found) {
        if (status.ok() && !found.fields.kvs().empty())
          status =
              path_->admission()->AdmitValueForJson(found.fields.kvs(0).value().size(), holder);
        done(std::move(status), std::move(found));
      };
    }
  } else {
    reading.scan = [this, shared, page_bytes = context.paging.bytes](
                       const store::MayGoOn& may_go_on, store::EncodedKeys* keys) {
      store::ReadLimits limits{.may_go_on = may_go_on};
      limits.page_bytes = page_bytes;
      limits.encoded = keys;
      if (store::IsInKeyOrder(*shared)) limits.answer_bytes_max = store::kEncodedAnswerBytesMax;
      return store_->Range(*shared, limits);
    };
    reading.is_large = context.paging.bytes > ReadLanes::kSmallBytesMax;
  }
  reading.origin = ReadOrigin::Of(context);
  reading.done = std::move(done);
  path_->Read(shared->serializable(), std::move(reading));
}

void KvApi::Put(etcdserverpb::PutRequest request, const RequestContext& context,
                Done<Large<etcdserverpb::PutResponse>> done) {
  Admission::Growth growth;
  growth.AddVersion(request);
  path_->Admit(growth, std::move(request), context, std::move(done), [this](auto&&... call) {
    Write(store::CommandType::kPut, std::forward<decltype(call)>(call)...);
  });
}

void KvApi::DeleteRange(etcdserverpb::DeleteRangeRequest request, const RequestContext& context,
                        Done<Large<etcdserverpb::DeleteRangeResponse>> done) {
  WriteIfFew(store::CommandType::kDeleteRange, std::move(request), context, std::move(done));
}

void KvApi::Txn(etcdserverpb::TxnRequest request, const RequestContext& context,
                Done<Large<etcdserverpb::TxnResponse>> done) {
  // A session counts every request that carries a sequence number, reads too, so such a transaction
  // goes through the log.
  if (store::IsReadOnly(request) && !context.session.present()) {
    context.EndWrite();
    const bool serializable = store::IsSerializable(request);
    RequestPath::Reading<Large<etcdserverpb::TxnResponse>> reading;
    const auto shared = std::make_shared<const etcdserverpb::TxnRequest>(std::move(request));
    reading.scan = [this, shared](const store::MayGoOn& may_go_on, store::EncodedKeys* keys) {
      return store_->ReadOnlyTxn(*shared, {.may_go_on = may_go_on, .encoded = keys});
    };
    reading.origin = ReadOrigin::Of(context);
    reading.done = std::move(done);
    path_->Read(serializable, std::move(reading));
    return;
  }
  Admission::Growth growth;
  store::ForEachPut(request, [&growth](const auto& put) { growth.AddVersion(put); });
  path_->Admit(growth, std::move(request), context, std::move(done), [this](auto&&... call) {
    WriteIfFew(store::CommandType::kTxn, std::forward<decltype(call)>(call)...);
  });
}

void KvApi::Compact(etcdserverpb::CompactionRequest request, const RequestContext& context,
                    Done<etcdserverpb::CompactionResponse> done) {
  if (!request.physical())
    return Write(store::CommandType::kCompact, request, context, std::move(done));
  Done<etcdserverpb::CompactionResponse> when_logical =
      [this, revision = request.revision(), done = std::move(done)](
          Status status, etcdserverpb::CompactionResponse&& response) {
        if (!status.ok()) return done(std::move(status), {});
        auto answer = std::make_shared<etcdserverpb::CompactionResponse>(std::move(response));
        when_compacted_(revision, [answer, done](bool compacted) {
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
