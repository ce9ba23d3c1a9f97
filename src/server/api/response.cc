#include "server/api/response.h"

#include "common/message_reader.h"
#include "common/mutation.h"

namespace raftkv::server {

size_t AnyResponse::Measure() {
  if (fields_bytes_ == SIZE_MAX) fields_bytes_ = fields_->ByteSizeLong();
  return fields_bytes_ + (has_keys() ? bulk_.keys->bytes() : 0);
}

EncodedMessage AnyResponse::Encode() {
  constexpr size_t kSharedMin = 8 << 10;
  EncodedMessage message;
  if (has_keys()) {
    message = bulk_.keys->TakeAnswer(*fields_);
  } else if (Measure() <= INT32_MAX) {  // protobuf's limit; those on responses are lower
    message.head.resize(fields_bytes_);
    (void)fields_->SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(message.head.data()));
    if (fields_bytes_ >= kSharedMin)
      message.rest.push_back(std::make_shared<const std::string>(std::exchange(message.head, {})));
  }
  ReleaseEachPieceWhenSent(&message);
  return message;
}

std::vector<EncodedMessage> AnyResponse::TakeLists() {
  if (!has_keys()) return {};
  std::vector<EncodedMessage> lists = bulk_.keys->lists();
  for (EncodedMessage& list : lists) ReleaseEachPieceWhenSent(&list);
  return lists;
}

Status AnyResponse::MergeKeys() {
  if (!has_keys() || Mutated(Mutation::kInnerCallLosesKeys)) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const std::string whole, MessageReader(Encode()).ReadRest());
  const bool is_valid = fields_->ParseFromString(whole);
  RAFTKV_CHECK(is_valid, "keys of another type of response");
  return Status::Ok();
}

void AnyResponse::ReleaseEachPieceWhenSent(EncodedMessage* message) const {
  if (bulk_.memory == nullptr) return;
  for (SharedBytes& piece : message->rest) {
    piece = {piece.get(), [piece, memory = bulk_.memory](const std::string*) {
               memory->Release(piece->size());
             }};
  }
  // What is left of it stands for the memory that reading the deferred bytes takes.
  if (message->deferred.empty()) return;
  std::shared_ptr<const DeferredBytes>& last = message->deferred.back().bytes;
  last = {last.get(), [last, memory = bulk_.memory](const DeferredBytes*) {}};
}

}  // namespace raftkv::server
