#include "backup/place/own_signature.h"

#include <absl/strings/escaping.h>
#include <absl/time/clock.h>
#include <absl/time/time.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/text.h"

namespace raftkv::backup {
namespace {

std::string HmacSha256(const std::string& key, const std::string& text) {
  unsigned char digest[SHA256_DIGEST_LENGTH];
  const bool is_done = HMAC(EVP_sha256(), key.data(), key.size(),
                            reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                            digest, nullptr) != nullptr;
  RAFTKV_CHECK(is_done, "OpenSSL has no HMAC-SHA256");
  return {reinterpret_cast<const char*>(digest), sizeof(digest)};
}

}  // namespace

std::string Sha256InHex(std::string_view bytes) {
  unsigned char digest[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest);
  return absl::BytesToHexString({reinterpret_cast<const char*>(digest), sizeof(digest)});
}

bool NeedsOwnSignature(const std::string& url) {
  return url.find("%2B", url.find('?')) != std::string::npos;
}

std::vector<std::string> OwnSignatureHeaders(const std::string& method, const std::string& url,
                                             const std::string& body_sha256,
                                             const std::string& region,
                                             const S3Credentials& credentials) {
  const size_t host_at = url.find("://") + 3;
  const size_t path_at = url.find('/', host_at);
  const size_t query_at = url.find('?');
  const std::string host = url.substr(host_at, path_at - host_at);
  const std::string time = absl::FormatTime("%Y%m%dT%H%M%SZ", absl::Now(), absl::UTCTimeZone());

  std::string names = "host;x-amz-content-sha256;x-amz-date";
  std::string headers =
      "host:" + host + "\nx-amz-content-sha256:" + body_sha256 + "\nx-amz-date:" + time + "\n";
  if (!credentials.session_token.empty()) {
    names += ";x-amz-security-token";
    headers += "x-amz-security-token:" + credentials.session_token + "\n";
  }
  const std::string request = Join({method, url.substr(path_at, query_at - path_at),
                                    url.substr(query_at + 1), headers, names, body_sha256},
                                   "\n");

  const std::vector<std::string> scope = {time.substr(0, 8), region, "s3", "aws4_request"};
  std::string key = "AWS4" + credentials.secret_key;
  for (const std::string& part : scope) key = HmacSha256(key, part);
  const std::string signature = absl::BytesToHexString(HmacSha256(
      key, Join({"AWS4-HMAC-SHA256", time, Join(scope, "/"), Sha256InHex(request)}, "\n")));
  return {"Host: " + host, "x-amz-date: " + time,
          "Authorization: AWS4-HMAC-SHA256 Credential=" + credentials.access_key + "/" +
              Join(scope, "/") + ", SignedHeaders=" + names + ", Signature=" + signature};
}

}  // namespace raftkv::backup
