// Finds the credentials for S3: keys, a credentials file or a web identity, from the flags or else
// from the environment. It never looks elsewhere, such as in ~/.aws or at a metadata service.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "backup/place/http_client.h"
#include "backup/place/place_options.h"
#include "backup/place/s3_address.h"
#include "backup/place/s3_signature.h"
#include "common/status.h"

namespace raftkv::backup {

// Has what a source needs in order to fetch credentials for one request.
struct CredentialContext {
  std::chrono::system_clock::time_point now;
  std::function<HttpAnswer(HttpCall)> send;
  std::function<bool()> should_stop;
};

// Thread-safe.
class S3CredentialSource {
 public:
  // Opens no connection.
  static StatusOr<std::unique_ptr<S3CredentialSource>> Open(const PlaceOptions& options,
                                                            const S3Address& address);
  virtual ~S3CredentialSource() = default;

  // Returns kUnavailable if another try may succeed.
  virtual StatusOr<S3Credentials> Current(const CredentialContext& context) = 0;
  // Notes that the store does not accept `refused`. Returns whether Current may now give others.
  virtual bool OnRefused(const S3Credentials& refused) = 0;

  // Says where the credentials come from, for messages.
  virtual std::string origin() const = 0;
};

// Returns whether the options lead to an access key that Amazon has not issued.
bool HasKeysOfAnotherStore(const PlaceOptions& options);

}  // namespace raftkv::backup
