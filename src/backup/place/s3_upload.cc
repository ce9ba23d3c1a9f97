#include "backup/place/s3_upload.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <utility>

#include "backup/place/settings.h"
#include "common/random_id.h"
#include "common/stop.h"

namespace raftkv::backup {
namespace {

// Tells which upload has made an object. Its ETag can't, since that is no checksum under KMS.
constexpr char kUploadMarkHeader[] = "x-amz-meta-raftkv-upload";

class S3Upload final : public Upload {
 public:
  S3Upload(std::shared_ptr<S3Bucket> bucket, std::string key, uint64_t bytes_expected)
      : bucket_(std::move(bucket)),
        key_(std::move(key)),
        bytes_planned_(std::max(bytes_expected, bucket_->largest_bytes.load())) {
    bucket_->running.Add(key_);
    part_.reserve(std::min(bytes_expected, NextPartBytes()));
  }
  ~S3Upload() override {
    if (!id_.empty()) bucket_->CallOnce(AbortRequest(key_, id_));
    bucket_->running.Remove(key_);
  }

  Status Write(std::string_view bytes) override {
    if (state_.ok()) state_ = AsUploadError(Append(bytes));
    return state_;
  }

  Status Finish() override {
    if (state_.ok()) state_ = AsUploadError(id_.empty() ? PutWhole() : Complete());
    if (state_.ok() || state_.code() == Code::kAlreadyExists) {
      bucket_->recent.OnWritten(key_.substr(bucket_->address().prefix.size()));
    }
    return state_.ok() ? std::exchange(state_, ErrUploadFinished()) : state_;
  }

 private:
  static Status AsUploadError(const Status& status) {
    const bool is_gone = status.code() == Code::kOutOfRange || status.code() == Code::kNotFound;
    return is_gone ? Status(Code::kUnavailable, status.message()) : status;
  }

  Status Append(std::string_view bytes) {
    if (bucket_->is_cancelled()) return ErrStopRequested();
    while (!bytes.empty()) {
      const uint64_t room = NextPartBytes() - part_.size();
      if (room == 0) {
        RAFTKV_RETURN_IF_ERROR(SendPart());
        part_.reserve(NextPartBytes());
        continue;
      }
      const std::string_view piece = bytes.substr(0, room);
      part_ += piece;
      bytes.remove_prefix(piece.size());
    }
    return Status::Ok();
  }

  uint64_t NextPartBytes() const {
    return std::min(S3PartBytes(parts_ + 1, bytes_planned_), bucket_->part_bytes_max);
  }

  // These go only with the request that begins an object. S3 refuses them with a part.
  HttpHeaders ObjectHeaders() const {
    HttpHeaders headers = bucket_->encryption;
    headers[kUploadMarkHeader] = mark_;
    return headers;
  }

  Status SendLast(S3Request request, bool has_condition) {
    if (has_condition) request.headers["if-none-match"] = "*";
    return bucket_->Call(request).status();
  }

  // Sends the request that makes the object appear. A policy may demand If-None-Match, while other
  // stores refuse that header. So we keep to the form that has worked last, and try the other
  // after a refusal.
  Status Publish(const S3Request& request) {
    const bool has_condition = bucket_->demands_condition;
    Status status = SendLast(request, has_condition);
    if (status.code() == Code::kPermissionDenied) {
      const Status other = SendLast(request, !has_condition);
      if (other.ok()) bucket_->demands_condition = !has_condition;
      if (other.code() != Code::kPermissionDenied && other.code() != Code::kIoError) status = other;
    }
    const bool is_refused = status.code() == Code::kPermissionDenied;
    if (!is_refused && status.code() != Code::kOutOfRange) return status;

    // What is in the way may be our own object, from a try whose answer was lost.
    const StatusOr<HttpAnswer> object = bucket_->Call({"write", "HEAD", key_});
    if (!object.ok()) {
      const Code code = object.status().code();
      return code == Code::kUnavailable || code == Code::kCancelled ? object.status() : status;
    }
    if (object->Header(kUploadMarkHeader) == mark_) return Status::Ok();
    if (!is_refused) return status;
    return {Code::kAlreadyExists, status.message() + ". It exists already, and was not replaced"};
  }

  Status PutWhole() {
    return Publish({.action = "write",
                    .method = "PUT",
                    .key = key_,
                    .body = part_,
                    .headers = ObjectHeaders()});
  }

  Status Initiate() {
    const S3Request request{.action = "write",
                            .method = "POST",
                            .key = key_,
                            .query = {{"uploads", ""}},
                            .root = "InitiateMultipartUploadResult",
                            .headers = ObjectHeaders()};
    pugi::xml_document xml;
    RAFTKV_ASSIGN_OR_RETURN(const pugi::xml_node result, bucket_->CallForXml(request, &xml));
    id_ = result.child_value("UploadId");
    return id_.empty() ? bucket_->Lacks(request, "the upload's id") : Status::Ok();
  }

  Status SendPart() {
    if (id_.empty()) RAFTKV_RETURN_IF_ERROR(Initiate());
    const std::string number = std::to_string(++parts_);
    const S3Request request{
        "write", "PUT", key_, {{"partNumber", number}, {"uploadId", id_}}, part_};
    if (parts_ > kS3PartsMax) {
      return bucket_->Failed(request, {Code::kResourceExhausted,
                                       "it is too large for S3; back up to a directory instead"});
    }
    RAFTKV_ASSIGN_OR_RETURN(const HttpAnswer answer, bucket_->Call(request));
    const std::string etag = answer.Header("etag");
    if (etag.empty()) return bucket_->Lacks(request, "the part's ETag");
    parts_xml_ +=
        "<Part>" + XmlElement("PartNumber", number) + XmlElement("ETag", etag) + "</Part>";
    bytes_sent_ += part_.size();
    if (bytes_sent_ > bucket_->largest_bytes) bucket_->largest_bytes = bytes_sent_;
    part_.clear();
    return Status::Ok();
  }

  Status Complete() {
    RAFTKV_RETURN_IF_ERROR(SendPart());
    const std::string body =
        R"(<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)" +
        parts_xml_ + "</CompleteMultipartUpload>";
    const S3Request request{.action = "finish",
                            .method = "POST",
                            .key = key_,
                            .query = {{"uploadId", id_}},
                            .body = body,
                            .root = "CompleteMultipartUploadResult",
                            .is_slow = true};
    RAFTKV_RETURN_IF_ERROR(Publish(request));
    id_.clear();
    return Status::Ok();
  }

  const std::shared_ptr<S3Bucket> bucket_;
  const std::string key_;
  const std::string mark_ = std::to_string(RandomId());
  // If a guess was too low for equal parts, the next try knows better.
  const uint64_t bytes_planned_;
  uint64_t bytes_sent_ = 0;
  std::string part_;  // not yet sent
  size_t parts_ = 0;  // sent
  std::string parts_xml_;
  std::string id_;  // of the multipart upload, while there is one
  Status state_;
};

}  // namespace

uint64_t S3PartBytes(size_t number, uint64_t bytes_expected) {
  constexpr size_t kEqualParts = kS3PartsMax - 1000;
  const uint64_t equal = std::clamp<uint64_t>((bytes_expected >> 20) / 2000 + 1, 8, 128) << 20;
  if (number <= kEqualParts) return equal;
  return std::min(equal << (1 + (number - kEqualParts) / 100), uint64_t{4} << 30);
}

StatusOr<HttpHeaders> S3EncryptionHeaders(const PlaceOptions& options) {
  const std::string key_id = CleanPasted(options.s3_kms_key_id);
  std::string kind = absl::AsciiStrToLower(CleanPasted(options.s3_sse));
  if (kind.empty() && key_id.empty()) return HttpHeaders();
  if (kind.empty()) kind = "aws:kms";
  const bool is_kms = kind == "aws:kms" || kind == "aws:kms:dsse";
  if (!is_kms && kind != "aes256") {
    return InvalidArgument("--backup-s3-sse must be AES256, aws:kms or aws:kms:dsse");
  }
  HttpHeaders headers = {{"x-amz-server-side-encryption", is_kms ? kind : "AES256"}};
  if (key_id.empty()) return headers;
  if (!is_kms || !FitsInHeader(key_id)) {
    return InvalidArgument(
        "--backup-s3-kms-key-id takes one key's id, alias or ARN, and goes with "
        "--backup-s3-sse aws:kms");
  }
  headers["x-amz-server-side-encryption-aws-kms-key-id"] = key_id;
  return headers;
}

S3Request AbortRequest(const std::string& key, const std::string& upload_id) {
  return {"drop an unfinished upload of", "DELETE", key, {{"uploadId", upload_id}}};
}

std::unique_ptr<Upload> BeginS3Upload(std::shared_ptr<S3Bucket> bucket, std::string key,
                                      uint64_t bytes_expected) {
  return std::make_unique<S3Upload>(std::move(bucket), std::move(key), bytes_expected);
}

}  // namespace raftkv::backup
