// Decides whether an answer of S3 is good, and otherwise says what to do about it.
#pragma once

#include <pugixml.hpp>
#include <string>

#include "backup/place/http_client.h"
#include "backup/place/s3_address.h"
#include "backup/place/s3_signature.h"
#include "common/status.h"

namespace raftkv::backup {

struct S3Verdict {
  // Is kNotFound only for a missing key, kOutOfRange for an unknown upload, kPermissionDenied for
  // what a policy, a lock or a condition forbids, and kIoError for a refusal that we don't know.
  Status status;
  bool may_pass = false;  // another try may succeed
  // The status is kNotFound, but the answer leaves open whether the bucket is what is missing.
  bool doubts_bucket = false;
};

// Describes the request that was answered.
struct S3Asked {
  const std::string& method;
  const std::string& root;  // the XML element that a good answer has, or "" if it needs none
  const S3Address& address;
  const S3Credentials& credentials;
  std::string origin;  // of the credentials
};

S3Verdict JudgeS3Answer(const HttpAnswer& answer, const S3Asked& asked);

// Returns the root element of a good answer, which AWS calls `root`, or an empty node. As in AWS's
// SDKs, its name does not matter. Its content must, or any web page would pass for an empty listing.
pugi::xml_node FindResult(const pugi::xml_document& xml, const std::string& root);

// Judges an answer that has a failure. `flag` is the one that names `server`.
S3Verdict JudgeConnection(const HttpAnswer& answer, const std::string& server,
                          const std::string& flag);

// Returns a server's own words in brackets, without the credentials, which some servers repeat.
std::string QuoteRefusal(long status, const pugi::xml_node& error,
                         const S3Credentials& credentials);

}  // namespace raftkv::backup
