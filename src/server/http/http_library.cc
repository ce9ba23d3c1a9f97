#include "server/http/http_library.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <string_view>

namespace raftkv::server {
namespace {

// Headers that only this file sets.
constexpr char kTokenHeader[] = "X-Raftkv-Own-Token";
constexpr char kNameHeader[] = "X-Raftkv-Own-Name";
constexpr char kAddressHeader[] = "X-Raftkv-Own-Address";
constexpr char kPortHeader[] = "X-Raftkv-Own-Port";

thread_local HttpExchange* current_exchange = nullptr;

// One request in memory, and room for its answer.
class MemoryStream : public httplib::Stream {
 public:
  explicit MemoryStream(std::string input) : input_(std::move(input)) {}

  bool is_readable() const override { return true; }
  bool is_writable() const override { return true; }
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
  std::string text = request.method + " ";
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

}  // namespace

template <typename Setup>
void HttpLibrary::Process(httplib::Stream& stream, bool close, const Setup& setup) {
  bool ignored = false;
  if constexpr (requires { this->process_request(stream, close, ignored, setup); }) {
    process_request(stream, close, ignored, setup);
  } else {
    process_request(stream, "", 0, "", 0, close, ignored, setup);
  }
}

HttpAnswer HttpLibrary::Answer(const HttpRequest& request, bool close) {
  HttpExchange exchange{&request, close};
  current_exchange = &exchange;
  MemoryStream stream(Render(request));
  Process(stream, close, [&request](httplib::Request& parsed) {
    const Credentials credentials = server::CredentialsOf(request);
    const std::string port = request.at_client_port ? "client" : "other";
    // The client may have sent such headers too.
    for (const auto& [name, value] :
         {std::pair(kTokenHeader, credentials.token),
          std::pair(kNameHeader, credentials.certificate_name),
          std::pair(kAddressHeader, credentials.address), std::pair(kPortHeader, port)}) {
      parsed.headers.erase(name);
      parsed.headers.emplace(name, value);
    }
  });
  current_exchange = nullptr;
  return exchange.answer ? *std::move(exchange.answer) : HttpAnswer{stream.TakeOutput()};
}

HttpExchange& CurrentExchange() { return *current_exchange; }

Credentials CredentialsOf(const httplib::Request& request) {
  return {request.get_header_value(kTokenHeader), request.get_header_value(kNameHeader),
          request.get_header_value(kAddressHeader)};
}

bool CameToClientPort(const httplib::Request& request) {
  return request.get_header_value(kPortHeader) == "client";
}

int HttpLibrary::Listen(const Url& url) {
  // The library shares ports by default; a second process must be refused instead.
  set_socket_options([](int socket) {
    const int yes = 1;
    setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  });
  if (!bind_to_port(url.host, url.port)) return -1;
  const int socket = svr_sock_.exchange(INVALID_SOCKET);
  ::listen(socket, SOMAXCONN);  // the library lets no more than 5 connections wait to be accepted
  fcntl(socket, F_SETFL, O_NONBLOCK);
  return socket;
}

}  // namespace raftkv::server
