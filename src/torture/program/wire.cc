#include "torture/program/wire.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <set>
#include <sstream>
#include <utility>

#include "common/check.h"

namespace raftkv::torture {
namespace {

class Http1Reader : public WireReader {
 public:
  // The reader of responses gets that of the `requests`, whose own is null.
  Http1Reader(WireListener* listener, Http1Reader* requests)
      : listener_(listener),
        requests_(requests),
        direction_(requests == nullptr ? Direction::kRequest : Direction::kResponse) {}

  std::string Pass(std::string_view bytes) override {
    const bool is_muted = direction_ == Direction::kResponse && listener_->IsMuted(stream_);
    for (std::string_view rest = bytes; !rest.empty() && part_ != Part::kOpaque;) {
      rest.remove_prefix(body_left_ > 0 ? ReadBody(rest) : ReadLine(rest));
    }
    return std::string(is_muted ? "" : bytes);
  }

 private:
  enum class Part { kFirstLine, kHeaders, kBody, kChunks, kTrailers, kOpaque };
  static constexpr size_t kLineBytesMax = 1 << 20;

  size_t ReadBody(std::string_view bytes) {
    bytes = bytes.substr(0, body_left_);
    listener_->OnBody(stream_, direction_, bytes);
    body_left_ -= bytes.size();
    if (body_left_ == 0 && part_ == Part::kBody) End();
    return bytes.size();
  }

  size_t ReadLine(std::string_view bytes) {
    const size_t end = bytes.find('\n');
    line_ += bytes.substr(0, end);
    if (line_.size() > kLineBytesMax) part_ = Part::kOpaque;
    if (end == std::string_view::npos) return bytes.size();
    if (line_.ends_with('\r')) line_.pop_back();
    OnLine(std::exchange(line_, {}));
    return end + 1;
  }

  void OnLine(std::string line) {
    if (line.empty()) {
      if (part_ == Part::kHeaders) BeginBody();
      if (part_ == Part::kTrailers) End();
    } else if (part_ == Part::kFirstLine) {
      std::istringstream words(line);
      if (direction_ == Direction::kRequest) {
        words >> headers_[":method"] >> headers_[":path"];
      } else {
        words >> headers_[":version"] >> headers_[":status"];
      }
      part_ = Part::kHeaders;
    } else if (part_ == Part::kHeaders) {
      for (char& c : line) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
      const size_t colon = line.find(':');
      std::istringstream(line.substr(colon + 1)) >> headers_[line.substr(0, colon)];
    } else if (part_ == Part::kChunks) {
      body_left_ = std::strtoull(line.c_str(), nullptr, 16);
      if (body_left_ == 0) part_ = Part::kTrailers;
    }
  }

  void BeginBody() {
    Headers headers = std::exchange(headers_, {});
    const bool is_response = direction_ == Direction::kResponse;
    const int status = is_response ? std::atoi(headers[":status"].c_str()) : 0;
    if (status == 101) {  // a WebSocket follows
      part_ = requests_->part_ = Part::kOpaque;
      return;
    }
    if (status == 100) {  // the real response follows
      part_ = Part::kFirstLine;
      return;
    }
    listener_->OnHeaders(stream_, direction_, headers);
    if (headers[":method"] == "HEAD") head_requests_.insert(stream_);
    if (is_response && requests_->head_requests_.erase(stream_) > 0) return End();
    if (status == 204 || status == 304) return End();
    if (headers["transfer-encoding"] == "chunked") {
      part_ = Part::kChunks;
      return;
    }
    part_ = Part::kBody;
    const std::string& length = headers["content-length"];
    // A response without a length ends with its connection.
    body_left_ =
        length.empty() && is_response ? SIZE_MAX : std::strtoull(length.c_str(), nullptr, 10);
    if (body_left_ == 0) End();
  }

  void End() {
    listener_->OnEnd(stream_++, direction_);
    part_ = Part::kFirstLine;
  }

  WireListener* const listener_;
  Http1Reader* const requests_;
  const Direction direction_;
  uint32_t stream_ = 1;
  Part part_ = Part::kFirstLine;
  std::string line_;
  Headers headers_;
  size_t body_left_ = 0;              // of the whole body, or of its current chunk
  std::set<uint32_t> head_requests_;  // their responses have a length but no body
};

// An nghttp2 session has to be one end of its connection, so only its header decoder is used.
class Http2Reader : public WireReader {
 public:
  Http2Reader(WireListener* listener, Direction direction)
      : listener_(listener), direction_(direction) {
    const int made = nghttp2_hd_inflate_new(&inflater_);
    RAFTKV_CHECK(made == 0, "no memory for a header decoder");
    // Accept whatever size the two ends agree on.
    nghttp2_hd_inflate_change_table_size(inflater_, UINT32_MAX);
  }
  ~Http2Reader() override { nghttp2_hd_inflate_del(inflater_); }
  Http2Reader(const Http2Reader&) = delete;
  Http2Reader& operator=(const Http2Reader&) = delete;

  // Forwards only whole frames, so that one stream can be muted while the others go on.
  std::string Pass(std::string_view bytes) override {
    unread_ += bytes;
    std::string forward;
    std::string_view rest = unread_;
    while (rest.size() >= kFrameHeaderBytes) {
      const size_t size = kFrameHeaderBytes + BigEndian(rest.substr(0, 3));
      if (rest.size() < size) break;
      if (ReadFrame(rest.substr(0, size))) forward += rest.substr(0, size);
      rest.remove_prefix(size);
    }
    unread_.erase(0, unread_.size() - rest.size());
    return forward;
  }

 private:
  static constexpr size_t kFrameHeaderBytes = 9;
  static constexpr size_t kPriorityBytes = 5;

  // Returns whether to forward the frame.
  bool ReadFrame(std::string_view frame) {
    const auto type = static_cast<uint8_t>(frame[3]);
    const auto flags = static_cast<uint8_t>(frame[4]);
    const uint32_t stream = BigEndian(frame.substr(5, 4));
    std::string_view payload = frame.substr(kFrameHeaderBytes);
    if (type == NGHTTP2_RST_STREAM) listener_->OnEnd(stream, Direction::kResponse);
    if (type != NGHTTP2_DATA && type != NGHTTP2_HEADERS && type != NGHTTP2_CONTINUATION) {
      return true;
    }
    if (type != NGHTTP2_CONTINUATION) ends_stream_ = flags & NGHTTP2_FLAG_END_STREAM;
    if ((flags & NGHTTP2_FLAG_PADDED) && !payload.empty()) {
      payload = payload.substr(1, payload.size() - 1 - BigEndian(payload.substr(0, 1)));
    }
    bool is_muted = false;
    if (type == NGHTTP2_DATA) {
      is_muted = direction_ == Direction::kResponse && listener_->IsMuted(stream);
      listener_->OnBody(stream, direction_, payload);
    } else {
      if (flags & NGHTTP2_FLAG_PRIORITY) {
        payload.remove_prefix(std::min(kPriorityBytes, payload.size()));
      }
      header_block_ += payload;
      if (!(flags & NGHTTP2_FLAG_END_HEADERS)) return true;
      listener_->OnHeaders(stream, direction_, Inflate(std::exchange(header_block_, {})));
    }
    if (ends_stream_) listener_->OnEnd(stream, direction_);
    return !is_muted;
  }

  Headers Inflate(std::string_view block) {
    Headers headers;
    for (int flags = 0; !(flags & NGHTTP2_HD_INFLATE_FINAL);) {
      nghttp2_nv field;
      const ssize_t used =
          nghttp2_hd_inflate_hd2(inflater_, &field, &flags,
                                 reinterpret_cast<const uint8_t*>(block.data()), block.size(), 1);
      if (used < 0) return {};
      block.remove_prefix(static_cast<size_t>(used));
      if (!(flags & NGHTTP2_HD_INFLATE_EMIT)) continue;
      headers.emplace(std::string(field.name, field.name + field.namelen),
                      std::string(field.value, field.value + field.valuelen));
    }
    nghttp2_hd_inflate_end_headers(inflater_);
    return headers;
  }

  WireListener* const listener_;
  const Direction direction_;
  nghttp2_hd_inflater* inflater_ = nullptr;
  std::string unread_;
  std::string header_block_;
  bool ends_stream_ = false;
};

}  // namespace

uint32_t BigEndian(std::string_view bytes) {
  uint32_t value = 0;
  for (const char byte : bytes) value = value << 8 | static_cast<uint8_t>(byte);
  return value;
}

std::string Wire::Pass(Direction direction, std::string_view bytes) {
  if (direction == Direction::kResponse) {
    // Only a server of HTTP/2 speaks before it has a request of HTTP/1.
    if (!responses_) responses_ = std::make_unique<Http2Reader>(listener_, direction);
    return responses_->Pass(bytes);
  }
  if (requests_) return requests_->Pass(bytes);
  constexpr std::string_view kPreface = NGHTTP2_CLIENT_MAGIC;
  first_bytes_ += bytes;
  if (first_bytes_.starts_with(kPreface)) {
    requests_ = std::make_unique<Http2Reader>(listener_, direction);
    return std::string(kPreface) + requests_->Pass(first_bytes_.substr(kPreface.size()));
  }
  if (kPreface.starts_with(first_bytes_)) return "";
  auto requests = std::make_unique<Http1Reader>(listener_, nullptr);
  responses_ = std::make_unique<Http1Reader>(listener_, requests.get());
  requests_ = std::move(requests);
  return requests_->Pass(first_bytes_);
}

}  // namespace raftkv::torture
