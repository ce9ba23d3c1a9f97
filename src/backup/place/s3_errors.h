// Decides whether an answer of S3 is good, and otherwise says what to do about it.
#pragma once

#include <string>

#include "backup/place/s3_address.h"
#include "backup/place/signed_http.h"
#include "common/status.h"

namespace raftkv::backup {

struct S3Verdict {
  Status status;          // kNotFound only for a missing key, and kOutOfRange for an unknown upload
  bool may_pass = false;  // another try may succeed
};

// `root` is the XML element that a good answer has, or "" if it needs none. `origin` says where
// the credentials come from.
S3Verdict JudgeS3Answer(const HttpAnswer& answer, const std::string& root, const S3Address& address,
                        const S3Credentials& credentials, const std::string& origin);

}  // namespace raftkv::backup
