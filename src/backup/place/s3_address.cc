#include "backup/place/s3_address.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include <algorithm>

#include "backup/place/paths.h"
#include "backup/place/settings.h"
#include "common/percent.h"
#include "common/url.h"
#include "common/utf8.h"

namespace raftkv::backup {
namespace {

// No message here repeats a URL, which might have a password in it.
Status ParseBucketAndPrefix(const std::string& place, S3Address* address) {
  constexpr size_t kSchemeBytes = 5;
  constexpr size_t kPrefixBytesMax = 800;  // S3 allows 1,024 for a whole key
  if (!absl::StartsWithIgnoreCase(place, "s3://")) {
    return InvalidArgument("write a place in S3 as s3://BUCKET/PREFIX, with two slashes");
  }
  const size_t slash = std::min(place.find('/', kSchemeBytes), place.size());
  address->bucket = place.substr(kSchemeBytes, slash - kSchemeBytes);
  if (!IsPlaceName(address->bucket)) {
    return InvalidArgument(
        "s3://BUCKET/PREFIX needs the name of a bucket, made of letters, digits, '-' and '.'. Give "
        "a server with --backup-s3-endpoint, and credentials with --backup-s3-credentials-file");
  }
  const std::vector<std::string> parts =
      absl::StrSplit(place.substr(slash), '/', absl::SkipEmpty());
  for (const std::string& part : parts) {
    address->prefix += part + "/";
    if (part == "." || part == ".." || !IsUtf8(part) ||
        std::ranges::any_of(part, absl::ascii_iscntrl) ||
        address->prefix.size() > kPrefixBytesMax) {
      return InvalidArgument(
          "the PREFIX of s3://BUCKET/PREFIX must be UTF-8 of at most 800 bytes, without control "
          "characters and without '.' or '..' as a part; choose another");
    }
  }
  return Status::Ok();
}

Status UseEndpoint(const std::string& endpoint, S3Address* address) {
  const Status bad = InvalidArgument(
      "--backup-s3-endpoint (or AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL) must look like "
      "https://HOST or http://HOST:PORT, without a user name, a bucket or a path");
  std::string text = endpoint;
  while (text.ends_with('/')) text.pop_back();
  const bool is_https = absl::StartsWithIgnoreCase(text, "https://");
  if (!is_https && !absl::StartsWithIgnoreCase(text, "http://")) return bad;
  const bool has_port = text.rfind(':') != text.find(':') && !text.ends_with(']');
  if (!ParseUrl(has_port ? text : text + ":80").ok()) return bad;
  address->server = absl::AsciiStrToLower(text);
  address->bucket_path = "/" + address->bucket;
  return Status::Ok();
}

void UseAws(S3Address* address) {
  const std::string host = "s3." + address->region + ".amazonaws.com" +
                           (address->region.starts_with("cn-") ? ".cn" : "");
  // AWS's certificate does not cover a name with dots, and old buckets may be no host names at all.
  const bool fits_host = std::ranges::all_of(address->bucket, [](char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-';
  });
  address->server = "https://" + (fits_host ? address->bucket + "." : "") + host;
  address->bucket_path = fits_host ? "" : "/" + address->bucket;
}

}  // namespace

std::string S3Address::UrlOf(const std::string& key, const S3Query& query) const {
  std::string url = server + bucket_path;
  if (!key.empty() || bucket_path.empty()) {
    url += "/" + absl::StrReplaceAll(PercentEncode(key), {{"%2F", "/"}});
  }
  char separator = '?';
  for (const auto& [name, value] : query) {
    url += separator + name + "=" + PercentEncode(value);
    separator = '&';
  }
  return url;
}

StatusOr<S3Address> ParseS3Address(const PlaceOptions& options) {
  S3Address address;
  RAFTKV_RETURN_IF_ERROR(ParseBucketAndPrefix(options.place, &address));
  address.region = FlagOrVariable(options.s3_region, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (address.region.empty()) address.region = "us-east-1";
  // curl takes no more than 64 bytes.
  if (!IsPlaceName(address.region) || address.region.find('.') != std::string::npos ||
      address.region.size() > 64) {
    return InvalidArgument(
        "--backup-s3-region (or AWS_REGION or AWS_DEFAULT_REGION) must be a name such as "
        "eu-west-1");
  }
  const std::string endpoint =
      FlagOrVariable(options.s3_endpoint, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  if (endpoint.empty()) {
    UseAws(&address);
  } else {
    RAFTKV_RETURN_IF_ERROR(UseEndpoint(endpoint, &address));
  }
  return address;
}

}  // namespace raftkv::backup
