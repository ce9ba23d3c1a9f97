// Signs the requests that libcurl may sign wrongly.
//
// curl 8.14, which Debian 13 has, signs a "%2B" in a query as if it were a space, and no other
// spelling gets a plus sign through. S3's continuation tokens often have one.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backup/place/s3_credentials.h"

namespace raftkv::backup {

// Does not depend on curl's version, so that each system runs and tests the same code.
bool NeedsOwnSignature(const std::string& url);

// Returns the headers Host, x-amz-date and Authorization. `url` comes from S3Address::UrlOf, and has
// a query. The request must also have x-amz-content-sha256 and, given a token, x-amz-security-token.
std::vector<std::string> OwnSignatureHeaders(const std::string& method, const std::string& url,
                                             const std::string& body_sha256,
                                             const std::string& region,
                                             const S3Credentials& credentials);

std::string Sha256InHex(std::string_view bytes);

}  // namespace raftkv::backup
