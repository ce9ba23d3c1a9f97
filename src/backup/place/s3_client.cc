#include "backup/place/s3_client.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>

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
  std::string length;  // of the object, as the first answer gave it

  // Returns where in the object an answer's body begins.
  StatusOr<uint64_t> StartOf(const HttpAnswer& answer) {
    if (given == 0) {
      etag = answer.Header("etag");
      if (!FitsInHeader(etag)) etag.clear();  // it would go into If-Match
      if (answer.status == 200) length = answer.Header("content-length");
    }
    if (given > 0 && (etag.empty() || answer.Header("etag") != etag)) {
      return Status(Code::kUnavailable, "it may have been replaced while it was read; try again");
    }
    if (answer.status == 200) return uint64_t{0};  // a server may ignore Range
    const std::string range = answer.Header("content-range");
    if (range.starts_with("bytes " + std::to_string(given) + "-")) {
      if (length.empty()) length = range.substr(range.find('/') + 1);
      return given;
    }
    return Status(Code::kUnavailable, "the store sent the wrong part of it; try again");
  }

  // A complete response to a Range may still end before the object does.
  bool LacksEnd() const {
    uint64_t bytes = 0;
    return absl::SimpleAtoi(length, &bytes) && given < bytes;
  }
};

}  // namespace

std::string XmlElement(const std::string& name, const std::string& text) {
  return "<" + name + ">" +
         absl::StrReplaceAll(text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}}) + "</" + name +
         ">";
}

S3Client::S3Client(S3Address address, std::unique_ptr<S3CredentialSource> credentials,
                   HttpSend send, S3Patience patience)
    : address_(std::move(address)),
      credentials_(std::move(credentials)),
      patience_(patience),
      send_(std::move(send)) {}

HttpCall S3Client::CallOf(const S3Request& request) const {
  HttpCall call{.method = request.method,
                .url = address_.UrlOf(request.key, request.query),
                .headers = request.headers,
                .body = request.body,
                .stall_time = patience_.stall_time * (request.is_slow ? 30 : 1),
                .should_stop = [this] { return is_cancelled(); }};
  // Otherwise curl would call the body a form.
  if (request.method == "PUT" || request.method == "POST") {
    const bool is_xml = request.method == "POST" && !request.body.empty();
    call.headers["content-type"] = is_xml ? "application/xml" : "application/octet-stream";
  }
  AddChecksums(&call);
  return call;
}

StatusOr<S3Credentials> S3Client::CredentialsFor(const HttpCall& call) {
  const auto send = [&](HttpCall fetch) {
    fetch.stall_time = patience_.stall_time;
    fetch.should_stop = call.should_stop;
    return send_(fetch);
  };
  return credentials_->Current({std::chrono::system_clock::now(), send, call.should_stop});
}

S3Verdict S3Client::Try(const HttpCall& call, const std::string& root, HttpAnswer* answer) {
  std::optional<S3Verdict> refusal;  // of the first credentials
  while (true) {
    const StatusOr<S3Credentials> credentials = CredentialsFor(call);
    if (!credentials.ok()) {
      return {credentials.status(), credentials.status().code() == Code::kUnavailable};
    }
    *answer = send_(Signed(call, address_.region, *credentials));
    S3Verdict verdict =
        JudgeS3Answer(*answer, {call.method, root, address_, *credentials, credentials_->origin()});
    if (verdict.doubts_bucket) return IfBucketExists(std::move(verdict), call);
    // An access key with a comment in it makes a header that the store calls malformed.
    const bool is_refused =
        verdict.status.code() == Code::kUnauthenticated || (refusal && answer->status == 400);
    if (!is_refused || !credentials_->OnRefused(*credentials)) return verdict;
    if (refusal) return *refusal;
    refusal = std::move(verdict);
  }
}

S3Verdict S3Client::IfBucketExists(S3Verdict absence, const HttpCall& call) {
  HttpCall head = CallOf({.method = "HEAD"});
  head.should_stop = call.should_stop;
  HttpAnswer answer;
  S3Verdict bucket = Try(head, "", &answer);
  // Credentials that are limited to a prefix may not ask this. A missing bucket would give 404.
  if (bucket.status.ok() || answer.status == 403) return absence;
  if (answer.status != 404) return bucket;
  return {{Code::kUnavailable, "the bucket " + address_.bucket + " does not exist at " +
                                   address_.server +
                                   "; create it, or check its name and --backup-s3-endpoint"}};
}

Status S3Client::Failed(const S3Request& request, const Status& why) const {
  const auto prefix = request.query.find("prefix");
  const std::string& key = prefix == request.query.end() ? request.key : prefix->second;
  return why.WithMessage("can't " + request.action + " s3://" + address_.bucket + "/" + key + ": " +
                         why.message());
}

Status S3Client::Lacks(const S3Request& request, const std::string& what) const {
  return Failed(request, {Code::kUnavailable, "the store's answer lacks " + what +
                                                  "; check that --backup-s3-endpoint speaks S3"});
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

StatusOr<pugi::xml_node> S3Client::CallForXml(const S3Request& request, pugi::xml_document* xml) {
  RAFTKV_ASSIGN_OR_RETURN(const HttpAnswer answer, Call(request));
  xml->load_buffer(answer.body.data(), answer.body.size());
  return FindResult(*xml, request.root);
}

void S3Client::CallOnce(const S3Request& request) {
  HttpCall call = CallOf(request);
  call.should_stop = [this, begin = std::chrono::steady_clock::now()] {
    const std::chrono::milliseconds limit(is_cancelled() ? 50 : 2000);
    return std::chrono::steady_clock::now() - begin > limit;
  };
  HttpAnswer answer;
  Try(call, request.root, &answer);
}

StatusOr<std::optional<uint64_t>> S3Client::SizeOf(const std::string& key) {
  const S3Request request{.action = "look at", .method = "HEAD", .key = key};
  const StatusOr<HttpAnswer> answer = Call(request);
  if (answer.status().code() == Code::kNotFound) return std::optional<uint64_t>();
  RAFTKV_RETURN_IF_ERROR(answer.status());
  uint64_t bytes = 0;
  if (!absl::SimpleAtoi(answer->Header("content-length"), &bytes))
    return Lacks(request, "its size");
  return std::optional(bytes);
}

Status S3Client::Download(const std::string& key, const TakeBytes& take) {
  const S3Request request{.action = "read", .method = "GET", .key = key};
  DownloadProgress progress;
  RetryPauses pauses(patience_);
  while (true) {
    HttpCall call = CallOf(request);
    const uint64_t given_before = progress.given;
    if (given_before > 0) {
      call.headers["range"] = "bytes=" + std::to_string(given_before) + "-";
      if (!progress.etag.empty()) call.headers["if-match"] = progress.etag;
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
      if (position.value_or(0) != progress.given) {
        return Failed(request, {Code::kUnavailable, "it shrank while it was read; try again"});
      }
      if (!progress.LacksEnd()) return Status::Ok();
      return Failed(request, {Code::kUnavailable, "the store sent only a part of it; try again"});
    }
    // curl counts the time in `take` as a stall. That only costs a request, unless nothing is left
    // to ask for.
    if (verdict.may_pass && std::to_string(progress.given) == progress.length) return Status::Ok();
    if (progress.given > given_before) pauses = RetryPauses(patience_);
    if (!verdict.may_pass || !pauses.Wait(stop_.get_token())) {
      return Failed(request, verdict.status);
    }
  }
}

}  // namespace raftkv::backup
