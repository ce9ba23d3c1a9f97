// Sends single HTTP requests through libcurl.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace raftkv::backup {

using HttpHeaders = std::map<std::string, std::string>;  // with names in lower case

// Returns whether `value` is free of line breaks and other control characters.
bool FitsInHeader(std::string_view value);

struct HttpAnswer {
  enum class Failure { kNone, kNetwork, kCertificate, kStopped };

  Failure failure = Failure::kNone;
  std::string failure_text;
  long status = 0;
  HttpHeaders headers;
  std::string body;

  bool has_good_status() const { return status >= 200 && status < 300; }
  // Returns "" for a header that is missing.
  std::string Header(const std::string& name) const;
};

struct HttpCall {
  std::string method;
  std::string url;
  HttpHeaders headers;
  std::string_view body;
  // The call fails once it has been slower than 1 KiB/s for this long.
  std::chrono::seconds stall_time;
  // Is asked at least every 25 ms.
  std::function<bool()> should_stop;
  // If set, it gets the body of an answer with a good status. It returns false to stop the call.
  std::function<bool(const HttpAnswer&, std::string_view)> stream;
};

using HttpSend = std::function<HttpAnswer(const HttpCall&)>;

// Keeps connections open between calls, and follows no redirects. Thread-safe.
class HttpClient {
 public:
  // An empty `ca_file` stands for the system's authorities.
  explicit HttpClient(std::string ca_file);
  ~HttpClient();

  HttpAnswer Send(const HttpCall& call);

 private:
  struct Line;

  std::unique_ptr<Line> TakeLine();

  const std::string ca_file_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<Line>> idle_;
};

}  // namespace raftkv::backup
