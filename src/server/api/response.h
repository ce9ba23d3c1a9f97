// Holds a call's response as one value, which every front end, and every service that calls another, gets
// in the same form.
#pragma once

#include <google/protobuf/message.h>

#include <memory>
#include <vector>

#include "common/encoded_message.h"
#include "common/status.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {

// Counts the memory of a large response until it is released, or this object is destroyed.
class UnsentAnswer {
 public:
  virtual ~UnsentAnswer() = default;
  // Says that so many more bytes have left. Thread-safe.
  virtual void Release(size_t bytes) = 0;
  // Returns whether the memory budget has this count. Otherwise the connection counts the response.
  virtual bool is_in_budget() const { return true; }
};

// Holds what a large response has beside the fields of its message. Both may be null.
struct Bulk {
  std::shared_ptr<store::EncodedKeys> keys;  // that are left out of the message
  std::shared_ptr<UnsentAnswer> memory;
};

// Is the result of a service whose response may be large.
template <typename Response>
struct Large {
  Response fields;
  Bulk bulk;
};

template <typename Result>
struct ResultTraits {
  using Fields = Result;
  static constexpr bool kIsLarge = false;
};
template <typename Response>
struct ResultTraits<Large<Response>> {
  using Fields = Response;
  static constexpr bool kIsLarge = true;
};
template <typename Result>
using FieldsOf = typename ResultTraits<Result>::Fields;

// Stands for the result of any service. It is valid while ServerCall::Finish runs, which may empty it.
class AnyResponse {
 public:
  // NOLINTBEGIN(google-explicit-constructor)
  AnyResponse(google::protobuf::Message* fields = nullptr) : fields_(fields) {}
  template <typename Response>
  AnyResponse(Large<Response>* result) : fields_(&result->fields), bulk_(std::move(result->bulk)) {}
  // NOLINTEND(google-explicit-constructor)

  google::protobuf::Message* fields() const { return fields_; }
  // Returns null if all keys are among the fields.
  const store::EncodedKeys* keys() const { return has_keys() ? bulk_.keys.get() : nullptr; }
  bool is_counted() const { return bulk_.memory != nullptr && bulk_.memory->is_in_budget(); }
  // Returns the encoded size. Don't change the fields afterwards.
  size_t Measure();

  // Call at most one of these four. The results of the first two count as unsent until they are dropped.
  EncodedMessage Encode();
  std::vector<EncodedMessage> TakeLists();  // as in store::EncodedKeys
  Bulk TakeBulk() { return std::move(bulk_); }
  // Puts all keys among the fields. Use it only if the request bounds their size.
  Status MergeKeys();

 private:
  bool has_keys() const { return bulk_.keys != nullptr && bulk_.keys->keys() > 0; }
  void ReleaseEachPieceWhenSent(EncodedMessage* message) const;

  google::protobuf::Message* fields_;
  Bulk bulk_;
  size_t fields_bytes_ = SIZE_MAX;  // until Measure
};

// Encodes a message. A large one is not copied again when it is sent.
inline EncodedMessage Encode(const google::protobuf::Message& message) {
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): without keys, nothing is changed
  return AnyResponse(const_cast<google::protobuf::Message*>(&message)).Encode();
}

}  // namespace raftkv::server
