#include "server/http/http_library.h"

#include <algorithm>
#include <cstring>
#include <string_view>

namespace raftkv::server {
namespace {

thread_local HttpExchange* current_exchange = nullptr;

// One request in memory, and room for its answer.
class MemoryStream : public httplib::Stream {
 public:
  explicit MemoryStream(std::string input) : input_(std::move(input)) {}

  bool is_readable() const override { return true; }
  // Not marked as overrides, because each version of the library has only some of these four.
  bool is_writable() const { return true; }
  bool wait_readable() const { return true; }
  bool wait_writable() const { return true; }
  time_t duration() const { return 0; }
  ssize_t read(char* data, size_t size) override {
    size = std::min(size, input_.size() - used_);
    std::memcpy(data, input_.data() + used_, size);
    used_ += size;
    return static_cast<ssize_t>(size);
  }
  ssize_t write(const char* data, size_t size) override {
    output_.append(data, size);
    return static_cast<ssize_t>(size);
  }
  void get_remote_ip_and_port(std::string&, int&) const override {}
  void get_local_ip_and_port(std::string&, int&) const override {}
  socket_t socket() const override { return INVALID_SOCKET; }

  std::string TakeOutput() { return std::move(output_); }

 private:
  std::string input_;
  size_t used_ = 0;
  std::string output_;
};

// The request as the library is to see it: only what this API knows. By other headers the library
// would act by itself: copy the value for each part of a Range, unpack or take apart a body.
std::string Render(const HttpRequest& request) {
  // The connection leaves the body out, and needs its length.
  std::string text = (request.method == "HEAD" ? "GET" : request.method) + " ";
  // The library refuses a second question mark, which a query may have.
  const size_t query = std::min(request.target.find('?'), request.target.size() - 1) + 1;
  text.append(request.target, 0, query);
  for (const char c : std::string_view(request.target).substr(query)) {
    text += c == '?' ? "%3F" : std::string(1, c);
  }
  text += " HTTP/1.1\r\n";
  for (const auto& [name, value] : request.headers) {
    if (!name.starts_with("x-raftkv-")) continue;
    text += name + ": ";
    // The library decodes percent signs.
    for (const char c : value) text += c == '%' ? "%25" : std::string(1, c);
    text += "\r\n";
  }
  return text + "Content-Length: " + std::to_string(request.body.size()) + "\r\n\r\n" +
         request.body;
}

// Takes apart what the library has written, and leaves out what it says about the connection.
HttpAnswer ReadAnswer(std::string text) {
  constexpr size_t kStatusAt = std::string_view("HTTP/1.1 ").size();
  const size_t body = text.find("\r\n\r\n") + 4;
  HttpHead head{std::stoi(text.substr(kStatusAt, 3))};
  for (size_t at = text.find("\r\n") + 2; at + 2 < body;) {
    const std::string_view line(text.data() + at, text.find("\r\n", at) + 2 - at);
    at += line.size();
    if (!line.starts_with("Content-Length:") && !line.starts_with("Connection:") &&
        !line.starts_with("Keep-Alive:")) {
      head.fields += line;
    }
  }
  text.erase(0, body);
  return {.head = std::move(head), .body = std::move(text)};
}

}  // namespace

template <typename Setup>
void HttpLibrary::Process(httplib::Stream& stream, const Setup& setup) {
  const bool close = true;
  bool ignored = false;
  if constexpr (requires { this->process_request(stream, close, ignored, setup); }) {
    process_request(stream, close, ignored, setup);
  } else {
    process_request(stream, "", 0, "", 0, close, ignored, setup);
  }
}

HttpAnswer HttpLibrary::Answer(const HttpRequest& request) {
  HttpExchange exchange{&request};
  current_exchange = &exchange;
  MemoryStream stream(Render(request));
  Process(stream, [](httplib::Request&) {});
  current_exchange = nullptr;
  return exchange.answer ? *std::move(exchange.answer) : ReadAnswer(stream.TakeOutput());
}

HttpExchange& CurrentExchange() { return *current_exchange; }

}  // namespace raftkv::server
