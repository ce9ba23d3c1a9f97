// Sends requests to one bucket of S3, and repeats those that fail for a passing reason.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "backup/place/http_client.h"
#include "backup/place/place.h"
#include "backup/place/s3_address.h"
#include "backup/place/s3_credentials.h"
#include "backup/place/s3_errors.h"

namespace raftkv::backup {

struct S3Patience {
  // A request is not repeated once this time has passed, except that it always gets a second try.
  std::chrono::milliseconds retry_time{10'000};
  std::chrono::milliseconds first_pause{100};  // doubles with each try
  std::chrono::seconds stall_time{10};
};

struct S3Request {
  std::string action;  // completes "can't ... s3://BUCKET/KEY"
  std::string method;
  std::string key;  // with the prefix; empty for the bucket
  S3Query query;
  std::string_view body;
  std::string root;      // the XML element of a good answer, if it has one
  bool is_slow = false;  // the store may work on it for minutes
  HttpHeaders headers;
};

// Returns `<name>text</name>`, for the body of a request.
std::string XmlElement(const std::string& name, const std::string& text);

// Thread-safe.
class S3Client {
 public:
  S3Client(S3Address address, std::unique_ptr<S3CredentialSource> credentials, HttpSend send,
           S3Patience patience);

  const S3Address& address() const { return address_; }
  bool is_cancelled() const { return stop_.stop_requested(); }

  // Has the codes of S3Verdict.
  StatusOr<HttpAnswer> Call(const S3Request& request);
  // Returns the answer's element `request.root`, which lives in `xml`.
  StatusOr<pugi::xml_node> CallForXml(const S3Request& request, pugi::xml_document* xml);
  // Tries once and briefly, and for a moment even after Cancel. For cleaning up.
  void CallOnce(const S3Request& request);
  // Returns none if the object does not exist.
  StatusOr<std::optional<uint64_t>> SizeOf(const std::string& key);
  // If the connection breaks, it goes on where it was, in the same version of the object.
  Status Download(const std::string& key, const TakeBytes& take);

  // Returns `why`, with the request's action and object before its message.
  Status Failed(const S3Request& request, const Status& why) const;
  // Returns the error for an answer without `what`.
  Status Lacks(const S3Request& request, const std::string& what) const;

  void Cancel() { stop_.request_stop(); }

 private:
  HttpCall CallOf(const S3Request& request) const;
  StatusOr<S3Credentials> CredentialsFor(const HttpCall& call);
  S3Verdict Try(const HttpCall& call, const std::string& root, HttpAnswer* answer);
  // Returns `absence`, which is the verdict on `call`, or else what is wrong with the bucket.
  S3Verdict IfBucketExists(S3Verdict absence, const HttpCall& call);

  const S3Address address_;
  const std::unique_ptr<S3CredentialSource> credentials_;
  const S3Patience patience_;
  const HttpSend send_;
  std::stop_source stop_;
};

}  // namespace raftkv::backup
