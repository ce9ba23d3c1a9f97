#include "backup/place/s3_place.h"

#include <absl/strings/str_replace.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <pugixml.hpp>
#include <set>
#include <utility>

#include "backup/place/paths.h"
#include "backup/place/settings.h"
#include "common/stop.h"

namespace raftkv::backup {
namespace {

// What a place shares with its uploads, which may outlive it.
struct Bucket : S3Client {
  using S3Client::S3Client;

  RunningUploads running;  // by key, since an upload exists before its id is known here

  // Returns the answer's element `request.root`, which lives in `xml`.
  StatusOr<pugi::xml_node> CallForXml(const S3Request& request, pugi::xml_document* xml) {
    RAFTKV_ASSIGN_OR_RETURN(const HttpAnswer answer, Call(request));
    xml->load_buffer(answer.body.data(), answer.body.size());
    return xml->child(request.root.c_str());
  }

  Status Lacks(const S3Request& request, const std::string& what) const {
    return Failed(request, {Code::kUnavailable, "the store's answer lacks " + what +
                                                    "; check that --backup-s3-endpoint speaks S3"});
  }
};

S3Request AbortRequest(const std::string& key, const std::string& id) {
  return {"drop an unfinished upload of", "DELETE", key, {{"uploadId", id}}};
}

// Sends a file of up to one part in a single request, and a larger one as a multipart upload.
class S3Upload final : public Upload {
 public:
  S3Upload(std::shared_ptr<Bucket> bucket, std::string key, uint64_t bytes_expected)
      : bucket_(std::move(bucket)), key_(std::move(key)) {
    bucket_->running.Add(key_);
    part_.reserve(std::min(bytes_expected, S3PartBytes(1)));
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
      const uint64_t room = S3PartBytes(parts_ + 1) - part_.size();
      if (room == 0) {
        RAFTKV_RETURN_IF_ERROR(SendPart());
        part_.reserve(S3PartBytes(parts_ + 1));
        continue;
      }
      const std::string_view piece = bytes.substr(0, room);
      part_ += piece;
      bytes.remove_prefix(piece.size());
    }
    return Status::Ok();
  }

  Status PutWhole() { return bucket_->Call({"write", "PUT", key_, {}, part_}).status(); }

  Status Initiate() {
    const S3Request request{"write",           "POST", key_,
                            {{"uploads", ""}}, {},     "InitiateMultipartUploadResult"};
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
    parts_xml_ += "<Part><PartNumber>" + number + "</PartNumber><ETag>" +
                  absl::StrReplaceAll(etag, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}}) +
                  "</ETag></Part>";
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
    RAFTKV_RETURN_IF_ERROR(bucket_->Call(request).status());
    id_.clear();
    return Status::Ok();
  }

  const std::shared_ptr<Bucket> bucket_;
  const std::string key_;
  std::string part_;  // not yet sent
  size_t parts_ = 0;  // sent
  std::string parts_xml_;
  std::string id_;  // of the multipart upload, while there is one
  Status state_;
};

class S3Place final : public Place {
 public:
  S3Place(std::string name, std::shared_ptr<Bucket> bucket)
      : name_(std::move(name)), bucket_(std::move(bucket)) {}

  std::string name() const override { return name_; }

  // Only checks that the bucket is there: making one is its owner's business.
  Status Prepare() override {
    S3Request request = ListRequest(PrefixOf(""));
    request.query["max-keys"] = "1";
    return bucket_->Call(request).status();
  }

  StatusOr<std::unique_ptr<Upload>> Begin(const std::string& path,
                                          uint64_t bytes_expected) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    if (bucket_->is_cancelled()) return ErrStopRequested();
    return std::unique_ptr<Upload>(
        std::make_unique<S3Upload>(bucket_, KeyOf(path), bytes_expected));
  }

  Status Read(const std::string& path, const TakeBytes& take) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    return bucket_->Download(KeyOf(path), take);
  }

  StatusOr<std::vector<StoredFile>> List(const std::string& folder,
                                         const std::string& after) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlaceFolder(folder));
    const std::string prefix = PrefixOf(folder);
    S3Request request = ListRequest(prefix);
    if (!after.empty()) request.query["start-after"] = prefix + after;
    std::map<std::string, uint64_t> sizes;
    RAFTKV_RETURN_IF_ERROR(ForEachPage(request, kObjectMarkers, [&](const pugi::xml_node& page) {
      for (const pugi::xml_node& object : page.children("Contents")) {
        const std::string file = Below(prefix, object.child_value("Key"));
        if (file > after && IsPlaceName(file))
          sizes[file] = object.child("Size").text().as_ullong();
      }
    }));
    std::vector<StoredFile> files;
    for (const auto& [file, bytes] : sizes) files.push_back({file, bytes});
    return files;
  }

  StatusOr<std::vector<std::string>> Folders() override {
    const std::string prefix = PrefixOf("");
    std::set<std::string> folders;  // S3 sorts them with their slash, which gives another order
    RAFTKV_RETURN_IF_ERROR(
        ForEachPage(ListRequest(prefix), kObjectMarkers, [&](const pugi::xml_node& page) {
          for (const pugi::xml_node& common : page.children("CommonPrefixes")) {
            std::string folder = Below(prefix, common.child_value("Prefix"));
            if (folder.ends_with('/')) folder.pop_back();
            if (IsPlaceName(folder)) folders.insert(folder);
          }
        }));
    std::vector<std::string> used;
    for (const std::string& folder : folders) {
      RAFTKV_ASSIGN_OR_RETURN(const bool has_objects, HasObjects(folder));
      if (has_objects) used.push_back(folder);
    }
    return used;
  }

  Status Remove(const std::string& path) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    return Delete({"remove", "DELETE", KeyOf(path)});
  }

  Status RemoveUnfinished(const std::string& folder) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlaceFolder(folder));
    const std::string prefix = PrefixOf(folder);
    const S3Request request{.action = "list the unfinished uploads in",
                            .method = "GET",
                            .query = {{"prefix", prefix}, {"uploads", ""}},
                            .root = "ListMultipartUploadsResult"};
    std::vector<S3Request> aborts;
    RAFTKV_RETURN_IF_ERROR(ForEachPage(request, kUploadMarkers, [&](const pugi::xml_node& page) {
      for (const pugi::xml_node& upload : page.children("Upload")) {
        const std::string key = upload.child_value("Key");
        const std::string id = upload.child_value("UploadId");
        // Without an id, the request might remove the object itself.
        if (id.empty() || !CheckPlacePath(Below(prefix, key)).ok()) continue;
        if (!bucket_->running.Has(key)) aborts.push_back(AbortRequest(key, id));
      }
    }));
    for (const S3Request& each : aborts) RAFTKV_RETURN_IF_ERROR(Delete(each));
    return Status::Ok();
  }

  void Cancel() override { bucket_->Cancel(); }

 private:
  // A page's elements that say where it ends, and the parameters that ask for the next.
  using Markers = std::map<std::string, std::string>;
  inline static const Markers kObjectMarkers = {{"NextContinuationToken", "continuation-token"}};
  inline static const Markers kUploadMarkers = {{"NextKeyMarker", "key-marker"},
                                                {"NextUploadIdMarker", "upload-id-marker"}};

  std::string KeyOf(const std::string& path) const { return bucket_->address().prefix + path; }
  std::string PrefixOf(const std::string& folder) const {
    return KeyOf(folder.empty() ? "" : folder + "/");
  }
  static std::string Below(const std::string& prefix, const std::string& key) {
    return key.starts_with(prefix) ? key.substr(prefix.size()) : "";
  }

  static S3Request ListRequest(const std::string& prefix) {
    return {.action = "list",
            .method = "GET",
            .query = {{"delimiter", "/"}, {"list-type", "2"}, {"prefix", prefix}},
            .root = "ListBucketResult"};
  }

  // Stores that have real directories, such as SeaweedFS, list a folder even when it is empty.
  StatusOr<bool> HasObjects(const std::string& folder) {
    S3Request request = ListRequest(PrefixOf(folder));
    request.query.erase("delimiter");
    request.query["max-keys"] = "1";
    pugi::xml_document xml;
    RAFTKV_ASSIGN_OR_RETURN(const pugi::xml_node page, bucket_->CallForXml(request, &xml));
    return !page.child("Contents").empty() || page.child("IsTruncated").text().as_bool();
  }

  Status ForEachPage(S3Request request, const Markers& markers,
                     const std::function<void(const pugi::xml_node&)>& take) {
    std::set<S3Query> asked;
    while (asked.insert(request.query).second) {
      pugi::xml_document xml;
      RAFTKV_ASSIGN_OR_RETURN(const pugi::xml_node page, bucket_->CallForXml(request, &xml));
      take(page);
      if (!page.child("IsTruncated").text().as_bool()) return Status::Ok();
      for (const auto& [element, parameter] : markers) {
        const std::string marker = page.child_value(element.c_str());
        if (!marker.empty()) request.query[parameter] = marker;
      }
    }
    return bucket_->Lacks(request, "a way to its next page");
  }

  Status Delete(const S3Request& request) {
    const Status status = bucket_->Call(request).status();
    const bool is_gone = status.code() == Code::kNotFound || status.code() == Code::kOutOfRange;
    return is_gone ? Status::Ok() : status;
  }

  const std::string name_;
  const std::shared_ptr<Bucket> bucket_;
};

}  // namespace

StatusOr<std::unique_ptr<Place>> OpenS3Place(const PlaceOptions& options,
                                             const S3Patience& patience) {
  RAFTKV_ASSIGN_OR_RETURN(S3Address address, ParseS3Address(options));
  RAFTKV_ASSIGN_OR_RETURN(auto credentials, S3CredentialSource::Open(options));
  const std::string ca_file = FlagOrVariable(options.s3_ca_file, {"AWS_CA_BUNDLE"});
  if (!ca_file.empty() && access(ca_file.c_str(), R_OK) != 0) {
    return InvalidArgument(SystemError("read " + ca_file).message() +
                           "; check --backup-s3-ca-file (or AWS_CA_BUNDLE)");
  }
  return std::unique_ptr<Place>(std::make_unique<S3Place>(
      options.place,
      std::make_shared<Bucket>(std::move(address), std::move(credentials), ca_file, patience)));
}

}  // namespace raftkv::backup
