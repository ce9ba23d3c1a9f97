// Tells what a call of the user's program means, whether it uses gRPC, the JSON gateway or REST.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "torture/program/wire.h"

namespace raftkv::torture {

enum class ApiMethod {
  kUnrelated,  // such as a status or the list of members, which nodes ask for too
  kOther,      // concerns keys or leases, but no fault aims at it
  kPut,
  kDelete,
  kTxn,
  kLock,  // or Campaign
  kGrant,
  kRenew,
  kRevoke,
  kWatch,
  kCompact,
  kReconfigure,  // changes the members, or turns authentication on
};

struct RequestFacts {
  std::string key;          // the first one that it may write
  bool puts = false;        // in either branch of a transaction
  bool uses_lease = false;  // it attaches a key to a lease
  int64_t lease = 0;        // the lease to grant or revoke
  bool writes_reserved_keys = false;
};

struct ResponseFacts {
  bool is_committed = false;  // a write or revocation has changed the store
  int64_t lease = 0;          // the lease that was granted or renewed
  int events = 0;
  bool is_compacted = false;  // a watch was cancelled or refused because of a compaction
};

// Collects the messages of one call.
class ApiCall {
 public:
  explicit ApiCall(Headers request);

  // Takes a part of the request's body. Returns true once, when request() has become known.
  // `reserved` are the prefixes of the keys that the store's own checks use.
  bool AddRequest(std::string_view bytes, bool is_end, const std::vector<std::string>& reserved);
  void AddResponseHeaders(Headers headers) { response_headers_.merge(headers); }
  // Takes a part of the response's body. Returns the facts of each message that is now complete.
  std::vector<ResponseFacts> AddResponse(std::string_view bytes, bool is_end);

  ApiMethod method() const { return method_; }
  const RequestFacts& request() const { return request_; }
  // Returns a text such as: put "color"
  std::string Describe() const;

 private:
  enum class Encoding { kGrpc, kJson, kRest };

  // Removes the complete messages from `body`, and returns them.
  std::vector<std::string> TakeMessages(std::string* body, bool is_end) const;
  template <typename Message>
  Message Decode(const std::string& bytes) const;
  void ReadRequest(const std::string& bytes, const std::vector<std::string>& reserved);
  ResponseFacts ReadResponse(const std::string& bytes);
  ResponseFacts ReadRestResponse(const std::string& bytes);
  bool HasSucceeded() { return response_headers_[":status"].starts_with('2'); }

  std::string path_;
  std::string query_;
  Encoding encoding_ = Encoding::kGrpc;
  ApiMethod method_ = ApiMethod::kUnrelated;
  bool has_request_ = false;
  RequestFacts request_;
  Headers response_headers_;
  std::string request_body_;
  std::string response_body_;
};

}  // namespace raftkv::torture
