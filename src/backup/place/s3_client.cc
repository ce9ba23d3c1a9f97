#include "backup/place/s3_client.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/random_id.h"
#include "common/stop.h"

namespace raftkv::backup {
namespace {

class RetryPauses {
 public:
  explicit RetryPauses(const S3Patience& patience)
      : end_(std::chrono::steady_clock::now() + patience.retry_time),
        pause_(patience.first_pause) {}

  // Waits before the next try. Returns false at once if there is to be none.
  bool Wait(const std::stop_token& stop) {
    // The random part keeps the members of many clusters from coming back together.
    const auto pause = pause_ * static_cast<int>(50 + RandomId() % 51) / 100;
    const bool is_first = std::exchange(is_first_, false);
    if (!is_first && std::chrono::steady_clock::now() + pause > end_) return false;
    pause_ = std::min(pause_ * 2, std::chrono::milliseconds(2000));
    WaitForStop(stop, pause);
    return true;
  }

 private:
  std::chrono::steady_clock::time_point end_;
  std::chrono::milliseconds pause_;
  bool is_first_ = true;
};

// Follows a download over several tries.
struct DownloadProgress {
  uint64_t given = 0;  // bytes that the caller has
  std::string etag;

  // Returns where in the object an answer's body begins.
  StatusOr<uint64_t> StartOf(const HttpAnswer& answer) {
    if (given == 0) etag = answer.Header("etag");
    if (given > 0 && (etag.empty() || answer.Header("etag") != etag)) {
      return Status(Code::kUnavailable, "it may have been replaced while it was read; try again");
    }
    if (answer.status == 200) return uint64_t{0};  // a server may ignore Range
    if (answer.Header("content-range").starts_with("bytes " + std::to_string(given) + "-")) {
      return given;
    }
    return Status(Code::kUnavailable, "the store sent the wrong part of it; try again");
  }
};

}  // namespace

S3Client::S3Client(S3Address address, std::unique_ptr<S3CredentialSource> credentials,
                   std::string ca_file, S3Patience patience)
    : address_(std::move(address)),
      credentials_(std::move(credentials)),
      patience_(patience),
      http_(address_.region, std::move(ca_file)) {}

HttpCall S3Client::CallOf(const S3Request& request) const {
  HttpCall call{.method = request.method,
                .url = address_.UrlOf(request.key, request.query),
                .body = request.body,
                .stall_time = patience_.stall_time * (request.is_slow ? 30 : 1),
                .should_stop = [this] { return is_cancelled(); }};
  // Otherwise curl would call the body a form.
  if (request.method == "PUT" || request.method == "POST") {
    const bool is_xml = request.method == "POST" && !request.body.empty();
    call.headers.push_back(std::string("Content-Type: application/") +
                           (is_xml ? "xml" : "octet-stream"));
  }
  return call;
}

S3Verdict S3Client::Try(const HttpCall& call, const std::string& root, HttpAnswer* answer) {
  const S3Credentials credentials = credentials_->Current();
  *answer = http_.Send(call, credentials);
  return JudgeS3Answer(*answer, root, address_, credentials, credentials_->origin());
}

Status S3Client::Failed(const S3Request& request, const Status& why) const {
  const auto prefix = request.query.find("prefix");
  const std::string& key = prefix == request.query.end() ? request.key : prefix->second;
  return {why.code(), "can't " + request.action + " s3://" + address_.bucket + "/" + key + ": " +
                          why.message()};
}

StatusOr<HttpAnswer> S3Client::Call(const S3Request& request) {
  const HttpCall call = CallOf(request);
  RetryPauses pauses(patience_);
  while (true) {
    HttpAnswer answer;
    const S3Verdict verdict = Try(call, request.root, &answer);
    if (verdict.status.ok()) return answer;
    if (!verdict.may_pass || !pauses.Wait(stop_.get_token())) {
      return Failed(request, verdict.status);
    }
  }
}

void S3Client::CallOnce(const S3Request& request) {
  HttpCall call = CallOf(request);
  call.should_stop = [this, begin = std::chrono::steady_clock::now()] {
    const std::chrono::milliseconds limit(is_cancelled() ? 50 : 2000);
    return std::chrono::steady_clock::now() - begin > limit;
  };
  http_.Send(call, credentials_->Current());
}

Status S3Client::Download(const std::string& key, const TakeBytes& take) {
  const S3Request request{.action = "read", .method = "GET", .key = key};
  DownloadProgress progress;
  RetryPauses pauses(patience_);
  while (true) {
    HttpCall call = CallOf(request);
    const uint64_t given_before = progress.given;
    if (given_before > 0) {
      call.headers.push_back("Range: bytes=" + std::to_string(given_before) + "-");
      if (!progress.etag.empty()) call.headers.push_back("If-Match: " + progress.etag);
    }
    std::optional<uint64_t> position;  // of the next byte that comes
    Status stopped;
    call.stream = [&](const HttpAnswer& head, std::string_view bytes) {
      if (!position) {
        const StatusOr<uint64_t> start = progress.StartOf(head);
        if (!start.ok()) {
          stopped = Failed(request, start.status());
          return false;
        }
        position = *start;
      }
      const uint64_t known = std::min<uint64_t>(progress.given - *position, bytes.size());
      *position += bytes.size();
      bytes.remove_prefix(known);
      progress.given += bytes.size();
      if (!bytes.empty()) stopped = take(bytes);
      return stopped.ok();
    };
    HttpAnswer answer;
    const S3Verdict verdict = Try(call, "", &answer);
    RAFTKV_RETURN_IF_ERROR(stopped);
    if (verdict.status.ok()) {
      if (position.value_or(0) == progress.given) return Status::Ok();
      return Failed(request, {Code::kUnavailable, "it shrank while it was read; try again"});
    }
    if (progress.given > given_before) pauses = RetryPauses(patience_);
    if (!verdict.may_pass || !pauses.Wait(stop_.get_token())) {
      return Failed(request, verdict.status);
    }
  }
}

}  // namespace raftkv::backup
