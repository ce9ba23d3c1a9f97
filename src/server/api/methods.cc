#include "server/api/methods.h"

#include <algorithm>
#include <string>

#include "common/etcd_errors.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {
namespace {

// `size` is what ByteSizeLong has just returned.
EncodedMessage EncodeMeasured(const google::protobuf::Message& message, size_t size) {
  constexpr size_t kSharedMin = 8 << 10;
  if (size > INT32_MAX) return {};  // protobuf's limit; those on answers are lower
  std::string bytes(size, '\0');
  (void)message.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(bytes.data()));
  if (size < kSharedMin) return {std::move(bytes), {}};
  return {"", {std::make_shared<const std::string>(std::move(bytes))}};
}

}  // namespace

void StreamCall::Finish(const Status& status) {
  const Status told = memory.is_refused() ? ErrTooManyRequests() : status;
  timer.End(told);
  OnFinish(told);
}

void ServerCall::Finish(const Status& status, google::protobuf::Message* response) {
  if (status.ok()) {
    context.EndWrite();
  } else {
    context.EndFailedWrite(timer.start());
  }
  memory.ReleaseRequest();
  if (memory.is_refused()) return RecordAndFinish(ErrTooManyRequests(), nullptr);
  RecordAndFinish(status, response);
}

void ServerCall::RecordAndFinish(const Status& status, google::protobuf::Message* response) {
  const auto now = timer.End(status);
  const google::protobuf::Message* const answer = status.ok() ? response : nullptr;
  if (answer != nullptr) response_bytes_ = answer->ByteSizeLong();
  if (ActivityRecorder* const recorder = trace.recorder()) {
    const bool has_keys_apart = answer != nullptr && context.encoded_keys != nullptr;
    ActivityRecorder::Sender sender = SenderOf(context);
    sender.has_left = context.client_left != nullptr && *context.client_left;
    recorder->Record(&trace, sender, status, answer,
                     response_bytes_ + (has_keys_apart ? context.encoded_keys->bytes() : 0), now);
  }
  OnFinish(status, response);
}

EncodedMessage ServerCall::EncodeAnswer(const google::protobuf::Message& response) const {
  return EncodeMeasured(response, response_bytes_);
}

EncodedMessage Encode(const google::protobuf::Message& message) {
  return EncodeMeasured(message, message.ByteSizeLong());
}

Admission AdmissionOf(const Method& method, MemoryBudget* budget, int txn_ops_max) {
  Admission admission =
      AdmissionOf(method.path, method.serve_stream != nullptr, budget, txn_ops_max);
  if (method.is_probe) admission.rank = MemoryBudget::kProbe;
  return admission;
}

const Method* FindMethod(const Methods& methods, std::string_view path) {
  const auto it = std::ranges::find(methods, path, &Method::path);
  return it == methods.end() ? nullptr : &*it;
}

}  // namespace raftkv::server
