#include "backup/place/s3_signature.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <absl/time/clock.h>
#include <absl/time/time.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <algorithm>
#include <vector>

#include "common/check.h"
#include "common/formats/base64.h"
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

std::string Sha256InHex(std::string_view bytes) {
  unsigned char digest[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest);
  return absl::BytesToHexString({reinterpret_cast<const char*>(digest), sizeof(digest)});
}

// Leaves out the scheme's usual port, which a proxy might drop after we have signed it.
std::string HostHeaderOf(const std::string& server) {
  std::string host = server.substr(server.find("://") + 3);
  if (host.ends_with(server.starts_with("https") ? ":443" : ":80")) host.resize(host.rfind(':'));
  return host;
}

}  // namespace

void AddChecksums(HttpCall* call) {
  const std::string_view body = call->body;
  call->headers["x-amz-content-sha256"] = Sha256InHex(body);
  if (call->method != "PUT" && body.empty()) return;
  // Object Lock and DeleteObjects demand a second checksum, and all stores know this one. OpenSSL
  // lacks it in FIPS mode, where other buckets must still work.
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  if (EVP_Digest(body.data(), body.size(), digest, &size, EVP_md5(), nullptr) == 1) {
    call->headers["content-md5"] = ToBase64({reinterpret_cast<const char*>(digest), size});
  }
}

HttpCall Signed(HttpCall call, const std::string& region, const S3Credentials& credentials) {
  const std::string& url = call.url;
  const size_t path_at = url.find('/', url.find("://") + 3);
  const size_t path_end = std::min(url.find('?'), url.size());
  const std::string query = url.substr(std::min(path_end + 1, url.size()));
  const std::string time = absl::FormatTime("%Y%m%dT%H%M%SZ", absl::Now(), absl::UTCTimeZone());
  call.headers["host"] = HostHeaderOf(url.substr(0, path_at));
  call.headers["x-amz-date"] = time;
  if (!credentials.session_token.empty()) {
    call.headers["x-amz-security-token"] = credentials.session_token;
  }

  std::string names;
  std::string lines;
  for (auto& [name, value] : call.headers) {
    absl::RemoveExtraAsciiWhitespace(&value);
    absl::StrAppend(&names, names.empty() ? "" : ";", name);
    absl::StrAppend(&lines, name, ":", value, "\n");
  }
  const std::string request = Join({call.method, url.substr(path_at, path_end - path_at), query,
                                    lines, names, call.headers.at("x-amz-content-sha256")},
                                   "\n");

  const std::vector<std::string> scope = {time.substr(0, 8), region, "s3", "aws4_request"};
  std::string key = "AWS4" + credentials.secret_key;
  for (const std::string& part : scope) key = HmacSha256(key, part);
  const std::string signature = absl::BytesToHexString(HmacSha256(
      key, Join({"AWS4-HMAC-SHA256", time, Join(scope, "/"), Sha256InHex(request)}, "\n")));
  call.headers["authorization"] = "AWS4-HMAC-SHA256 Credential=" + credentials.access_key + "/" +
                                  Join(scope, "/") + ", SignedHeaders=" + names +
                                  ", Signature=" + signature;
  return call;
}

}  // namespace raftkv::backup
