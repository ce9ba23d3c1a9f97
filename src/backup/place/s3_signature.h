// Signs requests to S3 with AWS's Signature Version 4.
//
// libcurl can sign too, but not all that we send. Version 7.88 misorders the two headers that name
// a KMS key, and 8.14 takes the "%2B" of a continuation token for a space.
#pragma once

#include <string>

#include "backup/place/http_client.h"

namespace raftkv::backup {

struct S3Credentials {
  std::string access_key;
  std::string secret_key;
  std::string session_token;  // may be empty

  bool operator==(const S3Credentials&) const = default;
};

// Adds the checksums of the body. They stay the same for all tries of a call.
void AddChecksums(HttpCall* call);

// `call` has its checksums, and a URL from S3Address::UrlOf.
HttpCall Signed(HttpCall call, const std::string& region, const S3Credentials& credentials);

}  // namespace raftkv::backup
