// Trades the token in a file for temporary credentials, with STS's AssumeRoleWithWebIdentity.
#pragma once

#include <memory>
#include <string>

#include "backup/place/s3_credentials.h"

namespace raftkv::backup {

// Renews the credentials when half of their time is over, and reads `token_file` anew for that.
StatusOr<std::unique_ptr<S3CredentialSource>> OpenWebIdentity(const std::string& token_file,
                                                              const PlaceOptions& options,
                                                              const S3Address& address);

}  // namespace raftkv::backup
