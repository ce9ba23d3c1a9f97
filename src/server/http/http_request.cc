#include "server/http/http_request.h"

#include <algorithm>
#include <charconv>

namespace raftkv::server {
namespace {

constexpr std::string_view kBlanks = " \t";

// RFC 9110, 5.6.2: what names of methods and headers are made of.
bool IsToken(std::string_view text) {
  constexpr std::string_view kMarks = "!#$%&'*+-.^_`|~";
  return !text.empty() && std::all_of(text.begin(), text.end(), [&](char c) {
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
           kMarks.find(c) != std::string_view::npos;
  });
}

bool IsControl(char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }

std::string_view Trim(std::string_view text) {
  const size_t first = text.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return "";
  return text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
}

// Digits only: neither signs nor blanks nor "0x", which others may read in another way.
bool ParseNumber(std::string_view text, int base, uint64_t* value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *value, base);
  return error == std::errc() && end == text.data() + text.size();
}

// Is `token` in a header's list, such as "Connection: keep-alive, close"?
bool HasToken(std::string_view list, std::string_view token) {
  while (!list.empty()) {
    const size_t comma = std::min(list.find(','), list.size());
    if (Lower(Trim(list.substr(0, comma))) == token) return true;
    list.remove_prefix(std::min(comma + 1, list.size()));
  }
  return false;
}

}  // namespace

std::string Lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

const std::string* HttpRequest::Header(std::string_view name) const {
  for (const auto& [own, value] : headers) {
    if (own == name) return &value;
  }
  return nullptr;
}

RequestContext CallerOf(const HttpRequest& request) {
  const std::string* const agent = request.Header("user-agent");
  if (request.origin.client != nullptr)
    request.origin.client->NameProgram(agent != nullptr ? *agent : std::string_view());
  return {{.client = request.origin.client, .credentials = CredentialsOf(request)}};
}

Credentials CredentialsOf(const HttpRequest& request) {
  Credentials credentials{"", request.origin.certificate_name, request.origin.address};
  const std::string* token = request.Header("grpc-metadata-token");
  if (token == nullptr) token = request.Header("authorization");
  if (token == nullptr) {
    constexpr std::string_view kProtocol = "Bearer,";
    const std::string* const offer =
        request.wants_websocket ? request.Header("sec-websocket-protocol") : nullptr;
    if (offer != nullptr && offer->starts_with(kProtocol)) {
      credentials.token = Trim(std::string_view(*offer).substr(kProtocol.size()));
    }
    return credentials;
  }
  constexpr std::string_view kBearer = "bearer ";
  const bool has_scheme = Lower(token->substr(0, kBearer.size())) == kBearer;
  credentials.token = token->substr(has_scheme ? kBearer.size() : 0);
  return credentials;
}

size_t HttpRequestReader::Read(std::string_view input) {
  const State before = state_;
  size_t used = 0;
  while (state_ == before && state_ != State::kWhole && state_ != State::kRefused) {
    const std::string_view rest = input.substr(used);
    if (part_ == Part::kBytes) {
      const size_t size = std::min<uint64_t>(rest.size(), bytes_left_);
      request_.body.append(rest, 0, size);
      used += size;
      bytes_left_ -= size;
      if (bytes_left_ > 0) break;
      if (chunked_) {
        part_ = Part::kChunkEnd;
      } else {
        state_ = State::kWhole;
      }
      continue;
    }
    const size_t feed = rest.find('\n');
    const size_t size = feed == std::string_view::npos ? rest.size() : feed + 1;
    if (lines_size_ + size > kHeadMax) {
      RefuseLargeHead();
      break;
    }
    if (feed == std::string_view::npos) break;
    used += size;
    lines_size_ += size;
    if (feed == 0 || rest[feed - 1] != '\r') {
      RefuseMalformed("a line ends without a carriage return; lines end with CR LF");
      break;
    }
    ReadLine(rest.substr(0, feed - 1));
  }
  return used;
}

void HttpRequestReader::ReadHttp2Head(
    const std::vector<std::pair<std::string, std::string>>& fields) {
  const auto value_of = [&fields](std::string_view name) {
    const auto field = std::ranges::find(fields, name, [](auto& each) { return each.first; });
    return field == fields.end() ? std::string() : field->second;
  };
  // Neither may hold a space, which would move the border between them.
  if (!IsToken(value_of(":method"))) return RefuseMalformed("the method is malformed");
  ReadRequestLine(value_of(":method") + " " + value_of(":path") + " HTTP/1.1");
  const std::string authority = value_of(":authority");
  if (state_ == State::kHead && !authority.empty()) ReadHeader("host:" + authority);
  for (const auto& [name, value] : fields) {
    if (state_ != State::kHead) return;
    lines_size_ += name.size() + value.size();
    if (lines_size_ > kHeadMax) return RefuseLargeHead();
    if (name.starts_with(':') || (name == "host" && !authority.empty())) continue;
    if (!IsToken(name) || Lower(name) != name || name == "connection" ||
        name == "transfer-encoding") {
      return RefuseMalformed("a header has a name that HTTP/2 does not allow");
    }
    ReadHeader(name + ":" + value);
  }
  if (state_ == State::kHead) EndHead();
  if (state_ == State::kWhole) state_ = State::kBody;
}

void HttpRequestReader::ReadHttp2Body(std::string_view piece, bool is_end) {
  if (state_ != State::kBody) return;
  if (piece.size() > body_max_ - request_.body.size()) return RefuseLargeBody();
  request_.body += piece;
  if (!is_end) return;
  if (request_.Header("content-length") != nullptr && request_.body.size() != bytes_left_) {
    return RefuseMalformed("the body is not as long as Content-Length says");
  }
  state_ = State::kWhole;
}

void HttpRequestReader::ReadLine(std::string_view line) {
  // Some programs take a lone carriage return for the end of a line.
  if (line.find('\r') != std::string_view::npos) {
    return RefuseMalformed("a line has a carriage return that does not end it");
  }
  switch (part_) {
    case Part::kRequestLine:
      // Some clients send an empty line behind a body (RFC 9112, 2.2).
      if (!line.empty()) ReadRequestLine(line);
      return;
    case Part::kHeaders:
      return line.empty() ? EndHead() : ReadHeader(line);
    case Part::kChunkSize:
      return ReadChunkSize(line);
    case Part::kChunkEnd:
      if (!line.empty()) return RefuseMalformed("a chunk of the body is longer than it says");
      part_ = Part::kChunkSize;
      return;
    case Part::kTrailers:  // They say nothing that we need.
      if (line.empty()) state_ = State::kWhole;
      return;
    case Part::kBytes:
      return;
  }
}

void HttpRequestReader::ReadRequestLine(std::string_view line) {
  const size_t first = line.find(' ');
  const size_t last = line.rfind(' ');
  if (first == std::string_view::npos || first == last) {
    return RefuseMalformed("the request does not begin with METHOD PATH HTTP/1.1");
  }
  const std::string_view target = line.substr(first + 1, last - first - 1);
  const std::string_view version = line.substr(last + 1);
  if (!IsToken(line.substr(0, first))) return RefuseMalformed("the method is malformed");
  request_.method = line.substr(0, first);
  if (version != "HTTP/1.1" && version != "HTTP/1.0") {
    return Refuse(505, "http_version", "the HTTP version is not known; use HTTP/1.1");
  }
  if (target.find_first_of(" #") != std::string_view::npos ||
      std::any_of(target.begin(), target.end(), IsControl)) {
    return RefuseMalformed("the URL has a character that must be encoded as %XX");
  }
  if (!target.starts_with('/')) return RefuseMalformed("the URL's path does not begin with '/'");
  request_.target = target;
  request_.is_http_1_0 = version == "HTTP/1.0";
  part_ = Part::kHeaders;
}

void HttpRequestReader::ReadHeader(std::string_view line) {
  const size_t colon = line.find(':');
  // A blank before the colon, or at the start (a line that goes on), is read differently by
  // different programs.
  if (colon == std::string_view::npos || !IsToken(line.substr(0, colon))) {
    return RefuseMalformed("a header is not of the form Name: value");
  }
  const std::string_view value = Trim(line.substr(colon + 1));
  if (std::any_of(value.begin(), value.end(), [](char c) { return IsControl(c) && c != '\t'; })) {
    return RefuseMalformed("a header's value has a control character");
  }
  // Each header takes more memory than a short one has bytes.
  constexpr size_t kHeadersMax = 1000;
  if (request_.headers.size() == kHeadersMax) return RefuseLargeHead();
  request_.headers.emplace_back(Lower(line.substr(0, colon)), value);
}

// Decides how long the body is. Where two readers could come to different ends, the second would
// take a part of the body for a request: that is refused (RFC 9112, 6.3).
void HttpRequestReader::EndHead() {
  const std::string* length = nullptr;
  const std::string* encoding = nullptr;
  int hosts = 0;
  bool says_close = false;
  bool says_keep = false;
  bool says_upgrade = false;
  for (const auto& [name, value] : request_.headers) {
    if (name == "content-length") {
      if (length != nullptr) return RefuseMalformed("there are two Content-Length headers");
      length = &value;
    } else if (name == "transfer-encoding") {
      if (encoding != nullptr) return RefuseMalformed("there are two Transfer-Encoding headers");
      encoding = &value;
    } else if (name == "host") {
      ++hosts;
    } else if (name == "connection") {
      says_close = says_close || HasToken(value, "close");
      says_keep = says_keep || HasToken(value, "keep-alive");
      says_upgrade = says_upgrade || HasToken(value, "upgrade");
    } else if (name == "expect") {
      expects_continue_ = Lower(value) == "100-continue" && !request_.is_http_1_0;
    }
  }
  if (hosts > 1 || (hosts == 0 && !request_.is_http_1_0)) {
    return RefuseMalformed("there must be one Host header");
  }
  if (encoding != nullptr && (length != nullptr || request_.is_http_1_0)) {
    return RefuseMalformed(
        "send Content-Length or Transfer-Encoding, not both, and the latter "
        "only with HTTP/1.1");
  }
  if (encoding != nullptr && Lower(*encoding) != "chunked") {
    return Refuse(501, "unimplemented", "the only Transfer-Encoding taken is chunked");
  }
  request_.keep_alive = !says_close && (!request_.is_http_1_0 || says_keep);
  const std::string* const upgrade = says_upgrade ? request_.Header("upgrade") : nullptr;
  request_.wants_websocket = upgrade != nullptr && HasToken(*upgrade, "websocket") &&
                             request_.method == "GET" && !request_.is_http_1_0;
  chunked_ = encoding != nullptr;
  lines_size_ = 0;
  part_ = chunked_ ? Part::kChunkSize : Part::kBytes;
  if (length != nullptr) {
    if (length->empty() || !ParseNumber(*length, 10, &bytes_left_)) {
      return RefuseMalformed("Content-Length is not a number");
    }
    if (bytes_left_ > body_max_) {
      return RefuseLargeBody();
    }
  }
  state_ = chunked_ || bytes_left_ > 0 ? State::kBody : State::kWhole;
}

void HttpRequestReader::ReadChunkSize(std::string_view line) {
  // Behind a semicolon there may be what nobody uses.
  const std::string_view size = Trim(line.substr(0, line.find(';')));
  if (size.empty() || !ParseNumber(size, 16, &bytes_left_)) {
    return RefuseMalformed("a chunk's size is not a hexadecimal number");
  }
  if (bytes_left_ > body_max_ - request_.body.size()) {
    return RefuseLargeBody();
  }
  lines_size_ = 0;
  part_ = bytes_left_ == 0 ? Part::kTrailers : Part::kBytes;
}

void HttpRequestReader::Refuse(int status, std::string code, std::string message) {
  state_ = State::kRefused;
  refusal_ = {status, std::move(code), std::move(message)};
}

void HttpRequestReader::RefuseLargeHead() {
  Refuse(431, "header_too_large",
         "the URL and headers together are larger than " + std::to_string(kHeadMax) +
             " bytes, or there are too many headers; send fewer or shorter ones");
}

void HttpRequestReader::RefuseLargeBody() {
  Refuse(413, "request_too_large", "the value is larger than --max-request-bytes");
}

void HttpRequestReader::RefuseMalformed(std::string message) {
  Refuse(400, "invalid_argument", "malformed HTTP: " + std::move(message));
}

}  // namespace raftkv::server
