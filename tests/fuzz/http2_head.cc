// A request of HTTP/2 that is not gRPC (src/server/http/http_request.h). The input has names and
// values in turn, each ended by "|". What remains is the body.
#include <string>
#include <utility>
#include <vector>

#include "fuzz/fuzz.h"
#include "server/http/http_request.h"

namespace raftkv::fuzz {

FUZZ_TARGET(http2_head) {
  std::vector<std::pair<std::string, std::string>> fields;
  for (size_t name, value; (name = input.find('|')) != input.npos &&
                           (value = input.find('|', name + 1)) != input.npos;) {
    fields.emplace_back(input.substr(0, name), input.substr(name + 1, value - name - 1));
    input.remove_prefix(value + 1);
  }
  server::HttpRequestReader reader(/*body_max=*/100);
  reader.ReadHttp2Head(fields);
  reader.ReadHttp2Body(input, /*is_end=*/true);
  if (reader.state() == server::HttpRequestReader::State::kRefused) return;
  const server::HttpRequest& request = reader.request();
  Require(request.body == input && input.size() <= 100, "the body is not what was sent");
  // These are written into the text of HTTP/1 for the library, and some into the answer.
  std::string copied = request.method + request.target;
  Require(copied.find(' ') == std::string::npos, "a request line would have a fourth part");
  for (const auto& [name, value] : request.headers) copied += name + value;
  Require(copied.find_first_of("\r\n") == std::string::npos, "a field could forge a line");
}

}  // namespace raftkv::fuzz
