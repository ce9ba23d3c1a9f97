#include "common/url.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <optional>
#include <string_view>

#include "common/formats/integer.h"
#include "common/utf8.h"

namespace raftkv {
namespace {

constexpr char kNoPort[] = "the port is not a number from 1 to 65535";

Status BadUrl(const std::string& text, const std::string& why) {
  return InvalidArgument(
      "'" + text + "' is not a URL of the form http://host:port or https://host:port: " + why);
}

// `path` is what follows the scheme and its colon.
StatusOr<Url> ParseUnixUrl(const std::string& text, std::string path, bool is_tls) {
  constexpr size_t kPathBytesMax = 107;  // of sockaddr_un
  if (path.starts_with("//")) path.erase(0, 2);
  const bool is_text = IsUtf8(path) && std::ranges::none_of(path, absl::ascii_iscntrl);
  if (path.empty() || path.size() > kPathBytesMax || !is_text) {
    return InvalidArgument("'" + text + "' needs the path of a socket, of at most " +
                           std::to_string(kPathBytesMax) + " bytes, such as unix:///run/kv.sock");
  }
  const std::string name = path.substr(path.rfind('/') + 1);
  return Url{.host = name.substr(0, name.rfind(':')), .is_https = is_tls, .socket_path = path};
}

}  // namespace

std::string Url::HostPort() const {
  if (is_unix()) return socket_path;
  const bool v6 = host.find(':') != std::string::npos;
  return (v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

std::string Url::ToString() const {
  return std::string(is_unix() ? "unix" : "http") + (is_https ? "s://" : "://") + HostPort();
}

// However it is written: "0" and "00.0" are 0.0.0.0, too.
bool Url::IsUnspecified() const {
  if (is_unix()) return false;
  std::string_view address = host;
  for (const std::string_view mapped : {"::ffff:", "::FFFF:"}) {
    if (address.starts_with(mapped)) address.remove_prefix(mapped.size());
  }
  return !address.empty() && (address.front() == '0' || address.front() == ':') &&
         address.find_first_not_of("0.:") == std::string_view::npos;
}

StatusOr<Url> ParseUrl(const std::string& text) {
  StatusOr<Url> url = ParseListenUrl(text);
  if (url.ok() && !url->is_unix() && url->port == 0) return BadUrl(text, kNoPort);
  return url;
}

StatusOr<Url> ParseListenUrl(const std::string& text) {
  const auto bad = [&text](const std::string& why) { return BadUrl(text, why); };
  const std::string scheme = absl::AsciiStrToLower(text.substr(0, text.find(':')));
  std::string rest = text.substr(std::min(scheme.size() + 1, text.size()));
  if (scheme == "unix" || scheme == "unixs") return ParseUnixUrl(text, rest, scheme == "unixs");
  Url url;
  url.is_https = scheme == "https";
  if ((!url.is_https && scheme != "http") || !rest.starts_with("//")) {
    return bad("it starts with neither http:// nor https://");
  }
  rest.erase(0, 2);
  if (rest.ends_with('/')) rest.pop_back();
  const size_t colon = rest.rfind(':');
  if (colon == std::string::npos) return bad("the port is missing");
  url.host = rest.substr(0, colon);
  const bool is_v6 = url.host.size() > 2 && url.host.starts_with('[') && url.host.ends_with(']');
  if (is_v6) url.host = url.host.substr(1, url.host.size() - 2);
  if (url.host.empty() || url.host.starts_with('/')) return bad("the host is missing");
  constexpr std::string_view kNoHostHas = "[]@?#/";
  if (std::any_of(url.host.begin(), url.host.end(), [&](char c) {
        return c <= ' ' || c > '~' || kNoHostHas.find(c) != std::string_view::npos;
      })) {
    return bad("the host has a character that no host has");
  }
  const bool has_colon = url.host.find(':') != std::string::npos;
  if (is_v6 ? !has_colon ||
                  url.host.find_first_not_of("0123456789abcdefABCDEF:.") != std::string::npos
            : has_colon) {
    return bad("an IPv6 address is written in brackets, and nothing else has a colon");
  }
  const std::optional<uint16_t> port = ParseInteger<uint16_t>(rest.substr(colon + 1));
  if (!port) return bad(kNoPort);
  url.port = *port;
  return url;
}

bool Url::IsLoopback() const {
  const bool is_ipv4 = host.find_first_not_of("0123456789.") == std::string::npos;
  return is_unix() || host == "localhost" || host == "::1" || (is_ipv4 && host.starts_with("127."));
}

StatusOr<Url> ParseReachableUrl(const std::string& text) {
  StatusOr<Url> url = ParseUrl(text);
  if (url.ok() && url->IsUnspecified()) {
    return Status(Code::kInvalidArgument, "nobody can connect to " + url->ToString() +
                                              "; give an address at which others reach that node");
  }
  return url;
}

std::vector<std::string> SplitCommas(const std::string& text) {
  std::vector<std::string> parts;
  for (const absl::string_view part : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
    parts.emplace_back(absl::StripAsciiWhitespace(part));
  }
  return parts;
}

}  // namespace raftkv
