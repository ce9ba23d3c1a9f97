#include "server/api/methods.h"

#include <algorithm>
#include <string>

#include "common/etcd_errors.h"
#include "server/api/request_rules.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {

void StreamCall::Finish(const Status& status) {
  const Status told = memory.is_refused() ? ErrTooManyRequests() : status;
  timer.End(told);
  OnFinish(told);
}

StatusOr<bool> ServerCall::Arrive(const Method& method, TaskLoop* loop, std::string_view request,
                                  std::optional<std::chrono::nanoseconds> timeout) {
  const auto parse = [request](google::protobuf::Message* parsed) {
    return parsed->ParseFromArray(request.data(), static_cast<int>(request.size()));
  };
  const Pace pace = method.MayBeLimited() ? method.PaceOf(request.size(), parse) : Pace::kExempt;
  if (KeepsOrder(method.kind) && pace != Pace::kReadingTxn)
    context.write_place = context.client->QueueWrite(*loop);
  if (pace == Pace::kExempt)
    return context.write_place != nullptr && context.write_place->waiting_since().has_value();
  pacer_ = std::make_unique<CallPacer>(method.admission, loop, LimitedClient(*method.admission));
  const Status admitted = pacer_->Admit(request.size(), /*is_stream=*/false, pace, timeout);
  if (admitted.ok()) return true;
  context.EndWrite();
  return admitted;
}

void ServerCall::AwaitTurn(TaskLoop* loop, std::function<void()> serve) {
  const auto await_earlier_writes = [this, loop, serve = std::move(serve)] {
    if (context.write_place == nullptr || !context.write_place->Defer(loop, serve)) serve();
  };
  if (pacer_ == nullptr || !pacer_->Defer(await_earlier_writes)) await_earlier_writes();
}

void ServerCall::Finish(const Status& status, AnyResponse response) {
  if (status.ok() || !timer.is_started()) {
    context.EndWrite();
  } else {
    context.EndFailedWrite(timer.start());
  }
  memory.ReleaseRequest();
  RecordAndFinish(memory.is_refused() ? ErrTooManyRequests() : status, &response);
}

void ServerCall::RecordAndFinish(const Status& status, AnyResponse* response) {
  const auto now = timer.End(status);
  const google::protobuf::Message* const fields = status.ok() ? response->fields() : nullptr;
  const size_t bytes = fields != nullptr ? response->Measure() : 0;
  ActivityRecorder::Sender sender = SenderOf(context);
  if (charges_vain_deletion != nullptr && (fields == nullptr || !HasDeleted(*fields))) {
    charges_vain_deletion->ChargeVainDeletion(context.client->OwnerFor(sender.user),
                                              trace.request_bytes() + bytes, now);
  }
  if (ActivityRecorder* const recorder = trace.recorder()) {
    sender.has_left = context.client_left != nullptr && *context.client_left;
    recorder->Record(&trace, sender, status, fields, bytes, now);
  }
  OnFinish(status, response);
}

Pace Method::PaceOf(size_t bytes,
                    const std::function<bool(google::protobuf::Message*)>& parse) const {
  if (serve == nullptr || bytes > kPacedRequestBytesMax) return Pace::kUsual;
  const std::unique_ptr<google::protobuf::Message> request = rules->MakeRequest();
  return parse(request.get()) ? server::PaceOf(*request) : Pace::kUsual;
}

const Method* FindMethod(const Methods& methods, std::string_view path) {
  const auto it = std::ranges::find(methods, path, &Method::path);
  return it == methods.end() ? nullptr : &*it;
}

}  // namespace raftkv::server
