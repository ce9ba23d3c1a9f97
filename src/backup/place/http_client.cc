#include "backup/place/http_client.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <curl/curl.h>

#include <algorithm>
#include <utility>

#include "common/check.h"
#include "common/files/system_cas.h"

namespace raftkv::backup {
namespace {

// A page of a listing has about 1 MiB at most.
constexpr size_t kHeldBodyBytesMax = 16 << 20;

struct Transfer {
  const HttpCall& call;
  CURL* easy;
  HttpAnswer answer;
  char error[CURL_ERROR_SIZE] = {};
};

size_t OnHeaderLine(char* data, size_t, size_t size, void* context) {
  auto* transfer = static_cast<Transfer*>(context);
  const std::string line(data, size);
  if (line.starts_with("HTTP/")) {
    transfer->answer.headers.clear();  // those of "100 Continue", or of a proxy
  } else if (const size_t colon = line.find(':'); colon != std::string::npos) {
    transfer->answer.headers[absl::AsciiStrToLower(line.substr(0, colon))] =
        std::string(absl::StripAsciiWhitespace(line.substr(colon + 1)));
  }
  return size;
}

size_t OnBodyBytes(char* data, size_t, size_t size, void* context) {
  auto* transfer = static_cast<Transfer*>(context);
  HttpAnswer& answer = transfer->answer;
  if (size == 0) return 0;
  curl_easy_getinfo(transfer->easy, CURLINFO_RESPONSE_CODE, &answer.status);
  if (!transfer->call.stream || !answer.has_good_status()) {
    answer.body.append(data, size);
    return answer.body.size() <= kHeldBodyBytesMax ? size : 0;
  }
  if (!transfer->call.should_stop() && transfer->call.stream(answer, {data, size})) return size;
  answer.failure = HttpAnswer::Failure::kStopped;
  return 0;
}

curl_slist* HeaderList(const HttpCall& call) {
  curl_slist* list = nullptr;
  for (const auto& [name, value] : call.headers) {
    list = curl_slist_append(list, absl::StrCat(name, ": ", value).c_str());
    RAFTKV_CHECK(list != nullptr, "libcurl has no memory");
  }
  return list;
}

void SetRequestOptions(Transfer* transfer) {
  CURL* easy = transfer->easy;
  const HttpCall& call = transfer->call;
  curl_easy_setopt(easy, CURLOPT_URL, call.url.c_str());
  curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, call.method.c_str());
  if (call.method == "HEAD") curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
  if (call.method == "PUT" || call.method == "POST") {
    curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(call.body.size()));
    // Given no pointer, curl would read standard input.
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, call.body.empty() ? "" : call.body.data());
  }
  curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  curl_easy_setopt(easy, CURLOPT_USERAGENT, "raftkv");
  curl_easy_setopt(easy, CURLOPT_NETRC, long{CURL_NETRC_IGNORED});
  curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
  // Otherwise, stopping would wait for a name server that does not answer.
  curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
  curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT, 10L);
  curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, 1024L);
  curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, static_cast<long>(call.stall_time.count()));
  curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, transfer->error);
  curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, OnHeaderLine);
  curl_easy_setopt(easy, CURLOPT_HEADERDATA, transfer);
  curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, OnBodyBytes);
  curl_easy_setopt(easy, CURLOPT_WRITEDATA, transfer);
}

// Unlike curl_easy_perform, this notices within milliseconds that it is to stop.
CURLcode RunTransfer(CURLM* multi, Transfer* transfer) {
  while (!transfer->call.should_stop()) {
    int count = 0;
    if (curl_multi_perform(multi, &count) != CURLM_OK) return CURLE_FAILED_INIT;
    if (count == 0) {
      const CURLMsg* message = curl_multi_info_read(multi, &count);
      return message != nullptr ? message->data.result : CURLE_FAILED_INIT;
    }
    if (curl_multi_poll(multi, nullptr, 0, 25, nullptr) != CURLM_OK) return CURLE_FAILED_INIT;
  }
  transfer->answer.failure = HttpAnswer::Failure::kStopped;
  return CURLE_OK;
}

}  // namespace

bool FitsInHeader(std::string_view value) {
  return std::ranges::none_of(value, absl::ascii_iscntrl);
}

std::string HttpAnswer::Header(const std::string& name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? "" : found->second;
}

// Serves one call at a time. Its `multi` keeps the connection.
struct HttpClient::Line {
  CURLM* const multi = curl_multi_init();
  CURL* const easy = curl_easy_init();

  ~Line() {
    curl_easy_cleanup(easy);
    curl_multi_cleanup(multi);
  }
};

HttpClient::HttpClient(std::string ca_file) : ca_file_(std::move(ca_file)) {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  RAFTKV_CHECK(started == CURLE_OK, "libcurl does not start");
}

HttpClient::~HttpClient() = default;

std::unique_ptr<HttpClient::Line> HttpClient::TakeLine() {
  const std::lock_guard lock(mutex_);
  if (idle_.empty()) return std::make_unique<Line>();
  std::unique_ptr<Line> line = std::move(idle_.back());
  idle_.pop_back();
  return line;
}

HttpAnswer HttpClient::Send(const HttpCall& call) {
  std::unique_ptr<Line> line = TakeLine();
  CURL* easy = line->easy;
  RAFTKV_CHECK(easy != nullptr && line->multi != nullptr, "libcurl has no memory");
  Transfer transfer{call, easy};
  curl_slist* headers = HeaderList(call);
  SetRequestOptions(&transfer);
  curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
  char* built_in = nullptr;
  curl_easy_getinfo(easy, CURLINFO_CAINFO, &built_in);
  if (const char* const cas = ca_file_.empty() ? CaFileInPlaceOf(built_in) : ca_file_.c_str()) {
    curl_easy_setopt(easy, CURLOPT_CAINFO, cas);
    curl_easy_setopt(easy, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }

  curl_multi_add_handle(line->multi, easy);
  const CURLcode result = RunTransfer(line->multi, &transfer);
  HttpAnswer& answer = transfer.answer;
  curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &answer.status);
  if (result != CURLE_OK && answer.failure == HttpAnswer::Failure::kNone) {
    const bool is_trust =
        result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE;
    answer.failure = is_trust ? HttpAnswer::Failure::kCertificate : HttpAnswer::Failure::kNetwork;
    answer.failure_text = transfer.error[0] != '\0' ? transfer.error : curl_easy_strerror(result);
  }
  curl_multi_remove_handle(line->multi, easy);
  curl_easy_reset(easy);
  curl_slist_free_all(headers);

  const std::lock_guard lock(mutex_);
  idle_.push_back(std::move(line));
  return std::move(answer);
}

}  // namespace raftkv::backup
