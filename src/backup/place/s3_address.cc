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
    return InvalidArgument("write an S3 location as s3://BUCKET/PREFIX, with two slashes");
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

StatusOr<bool> IsBucketInHost(const std::string& typed_style, const S3Address& address) {
  const std::string style = absl::AsciiStrToLower(typed_style);
  // Old buckets may be no host names at all.
  const bool fits_host = std::ranges::all_of(address.bucket, [](char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-' || c == '.';
  });
  if (style.empty() || style == "auto") {
    // AWS's certificate does not cover a name with dots.
    return address.endpoint.empty() && fits_host && !address.bucket.contains('.');
  }
  if (style == "path") return false;
  if (style != "virtual") {
    return InvalidArgument("--backup-s3-address-style must be path, virtual or auto");
  }
  const size_t word_at =
      address.server.find_first_not_of("0123456789.:/", address.server.find(':'));
  if (!fits_host || word_at == std::string::npos || address.server[word_at] == '[') {
    return InvalidArgument(
        "--backup-s3-address-style virtual needs a server with a name, not an IP address, and a "
        "bucket without capitals or '_'; use the style path");
  }
  return true;
}

}  // namespace

StatusOr<std::string> ParseEndpoint(const std::string& endpoint, const std::string& source) {
  std::string text = absl::AsciiStrToLower(CleanPasted(endpoint));
  while (text.ends_with('/')) text.pop_back();
  const bool has_scheme = text.starts_with("https://") || text.starts_with("http://");
  const bool has_port = text.rfind(':') != text.find(':') && !text.ends_with(']');
  if (has_scheme && ParseUrl(has_port ? text : text + ":80").ok()) return text;
  return InvalidArgument(source +
                         " must look like https://HOST or http://HOST:PORT, without a "
                         "user name, a bucket or a path");
}

std::string AmazonHost(const std::string& service, const std::string& region) {
  return service + "." + region + ".amazonaws.com" + (region.starts_with("cn-") ? ".cn" : "");
}

bool IsAmazonServer(const std::string& server) {
  return server.ends_with(".amazonaws.com") || server.ends_with(".amazonaws.com.cn");
}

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
  address.region =
      CleanPasted(FlagOrVariable(options.s3_region, {"AWS_REGION", "AWS_DEFAULT_REGION"}));
  if (address.region.empty()) address.region = "us-east-1";
  if (!IsPlaceName(address.region) || address.region.contains('.')) {
    return InvalidArgument(
        "--backup-s3-region (or AWS_REGION or AWS_DEFAULT_REGION) must be a name such as "
        "eu-west-1");
  }
  const std::string endpoint =
      FlagOrVariable(options.s3_endpoint, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  if (endpoint.empty()) {
    address.server = "https://" + AmazonHost("s3", address.region);
  } else {
    RAFTKV_ASSIGN_OR_RETURN(
        address.endpoint,
        ParseEndpoint(endpoint,
                      "--backup-s3-endpoint (or AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL)"));
    address.server = address.endpoint;
  }
  RAFTKV_ASSIGN_OR_RETURN(const bool is_in_host, IsBucketInHost(options.s3_address_style, address));
  if (is_in_host) {
    address.server.insert(address.server.find("://") + 3, address.bucket + ".");
  } else {
    address.bucket_path = "/" + address.bucket;
  }
  return address;
}

}  // namespace raftkv::backup
