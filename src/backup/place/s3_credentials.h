// Finds the credentials for S3: in the flags, else in a credentials file, else in the environment.
// It never looks elsewhere, such as in ~/.aws or at a metadata service.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "backup/place/place_options.h"
#include "common/status.h"

namespace raftkv::backup {

struct S3Credentials {
  std::string access_key;
  std::string secret_key;
  std::string session_token;  // may be empty
};

class S3CredentialSource {
 public:
  static StatusOr<std::unique_ptr<S3CredentialSource>> Open(const PlaceOptions& options);

  // Reads the file again, if there is one. While that is missing or half written, as it may be
  // during a rotation, the last good credentials count. Thread-safe.
  S3Credentials Current();

  // Says where the credentials come from, for messages.
  const std::string& origin() const { return origin_; }

 private:
  std::string origin_;
  std::string file_;
  std::string profile_;
  std::mutex mutex_;
  S3Credentials last_;
};

}  // namespace raftkv::backup
