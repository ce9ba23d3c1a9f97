#include "backup/place/s3_place.h"

#include <absl/time/time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <pugixml.hpp>
#include <set>
#include <span>
#include <utility>

#include "backup/place/paths.h"
#include "backup/place/s3_upload.h"
#include "backup/place/settings.h"
#include "common/stop.h"

namespace raftkv::backup {
namespace {

StoredFile ListedFile(std::string name, const pugi::xml_node& object) {
  // GLACIER_IR is read like any other class.
  const std::string storage_class = object.child_value("StorageClass");
  absl::Time modified;
  const bool has_time =
      absl::ParseTime(absl::RFC3339_full, object.child_value("LastModified"), &modified, nullptr);
  return {.name = std::move(name),
          .bytes = object.child("Size").text().as_ullong(),
          .is_archived = storage_class == "GLACIER" || storage_class == "DEEP_ARCHIVE",
          .modified_ms = has_time ? absl::ToUnixMillis(modified) : 0};
}

// Learns from a store's listings whether it sorts them by name. Amazon's directory buckets don't, nor
// does Storj, which sorts by encrypted names. Thread-safe.
class ListingOrder {
 public:
  // So many names are not in order by chance.
  static constexpr size_t kNamesForTrust = 32;

  // Holds how far one listing has come.
  struct Progress {
    std::string last;
    size_t ascending = 0;
  };

  // Amazon reserves these endings for directory buckets and their access points.
  explicit ListingOrder(const std::string& bucket)
      : is_distrusted_(bucket.ends_with("--x-s3") || bucket.ends_with("--xa-s3")) {}

  bool is_sorted() const { return has_looked_sorted_ && !is_distrusted_; }
  bool is_distrusted() const { return is_distrusted_; }

  void Distrust() { is_distrusted_ = true; }
  void See(const std::string& name, Progress* progress) {
    if (name < progress->last) Distrust();
    if (name > progress->last && ++progress->ascending >= kNamesForTrust) has_looked_sorted_ = true;
    progress->last = name;
  }

 private:
  std::atomic<bool> has_looked_sorted_ = false;
  std::atomic<bool> is_distrusted_;
};

class S3Place final : public Place {
 public:
  S3Place(std::string name, std::shared_ptr<S3Bucket> bucket)
      : name_(std::move(name)), bucket_(std::move(bucket)), order_(bucket_->address().bucket) {}

  std::string name() const override { return name_; }

  // Only checks that the bucket is there: making one is its owner's business.
  Status Prepare() override {
    S3Request request = ListRequest(PrefixOf(""));
    request.query["max-keys"] = "1";
    pugi::xml_document xml;
    return ReadPage(request, /*is_first=*/true, &xml).status();
  }

  StatusOr<std::unique_ptr<Upload>> Begin(const std::string& path,
                                          uint64_t bytes_expected) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    if (bucket_->is_cancelled()) return ErrStopRequested();
    return BeginS3Upload(bucket_, KeyOf(path), bytes_expected);
  }

  Status Read(const std::string& path, const TakeBytes& take) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    return bucket_->Download(KeyOf(path), take);
  }

  StatusOr<std::vector<StoredFile>> List(const std::string& folder,
                                         const std::string& after) override {
    return ListCorrected(folder, after, SIZE_MAX);
  }
  StatusOr<std::vector<StoredFile>> ListFirst(const std::string& folder, size_t count) override {
    return ListCorrected(folder, "", count);
  }
  bool is_bucket() const override { return true; }

  StatusOr<std::vector<std::string>> Folders() override {
    const auto listed_at = RecentFiles::Clock::now();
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
    return bucket_->recent.CorrectFolders(std::move(used), listed_at);
  }

  Status Remove(const std::string& path) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    RAFTKV_RETURN_IF_ERROR(Delete({"remove", "DELETE", KeyOf(path)}));
    bucket_->recent.OnRemoved(path);
    return Status::Ok();
  }

  Status RemoveMany(const std::vector<std::string>& paths) override {
    constexpr size_t kBatchMax = 1000;
    for (const std::string& path : paths) RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    Status refusal;
    for (size_t at = 0; at < paths.size(); at += kBatchMax) {
      Status status =
          RemoveBatch(std::span(paths).subspan(at, std::min(kBatchMax, paths.size() - at)));
      if (!status.ok() && status.code() != Code::kPermissionDenied) return status;
      if (refusal.ok()) refusal = status;
    }
    return refusal;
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

  StatusOr<std::vector<StoredFile>> ListCorrected(const std::string& folder,
                                                  const std::string& after, size_t count) {
    const auto listed_at = RecentFiles::Clock::now();
    RAFTKV_ASSIGN_OR_RETURN(std::vector<StoredFile> files, ListFiles(folder, after, count));
    return bucket_->recent.Correct(std::move(files), folder, after, count, listed_at);
  }

  // Only a sorted listing may begin late or end early. What the pages show of the order can make it
  // begin again, at most twice, because trust is won once and lost for good.
  StatusOr<std::vector<StoredFile>> ListFiles(const std::string& folder, const std::string& after,
                                              size_t count) {
    RAFTKV_RETURN_IF_ERROR(CheckPlaceFolder(folder));
    const std::string prefix = PrefixOf(folder);
    S3Request request = ListRequest(prefix);
    const bool skips = !after.empty() && order_.is_sorted();
    if (skips) request.query["start-after"] = prefix + after;
    const bool is_short = count != SIZE_MAX && !order_.is_distrusted();
    if (is_short) {
      request.query["max-keys"] = std::to_string(std::max(count, ListingOrder::kNamesForTrust));
    }
    std::map<std::string, StoredFile> by_name;
    ListingOrder::Progress progress;
    bool begins_again = false;
    const auto take = [&](const pugi::xml_node& page) {
      for (const pugi::xml_node& object : page.children("Contents")) {
        const std::string file = Below(prefix, object.child_value("Key"));
        if (!IsPlaceName(file)) continue;
        order_.See(file, &progress);
        if (file > after) by_name[file] = ListedFile(file, object);
      }
      const bool has_more = page.child("IsTruncated").text().as_bool();
      const bool could_skip = !skips && order_.is_sorted() && progress.last < after;
      begins_again =
          order_.is_distrusted() ? skips || (is_short && has_more) : could_skip && has_more;
    };
    const Status status = ForEachPage(request, kObjectMarkers, take, [&] {
      return begins_again || (order_.is_sorted() && by_name.size() >= count);
    });
    if (skips && status.code() == Code::kIoError) {
      // The refusal is about start-after if the store lists without it.
      request.query.erase("start-after");
      RAFTKV_RETURN_IF_ERROR(bucket_->Call(request).status());
      order_.Distrust();
      begins_again = true;
    }
    if (begins_again) return ListFiles(folder, after, count);
    RAFTKV_RETURN_IF_ERROR(status);
    std::vector<StoredFile> files;
    files.reserve(by_name.size());
    for (auto& named : by_name) files.push_back(std::move(named.second));
    if (files.size() > count) files.resize(count);
    return files;
  }

  // Stores that have real directories, such as SeaweedFS, list a folder even when it is empty.
  StatusOr<bool> HasObjects(const std::string& folder) {
    S3Request request = ListRequest(PrefixOf(folder));
    request.query.erase("delimiter");
    request.query["max-keys"] = "1";
    pugi::xml_document xml;
    RAFTKV_ASSIGN_OR_RETURN(const pugi::xml_node page, ReadPage(request, /*is_first=*/true, &xml));
    return !page.child("Contents").empty() || page.child("IsTruncated").text().as_bool();
  }

  // Some stores answer 404 where there is nothing to list. The page is then an empty node.
  StatusOr<pugi::xml_node> ReadPage(const S3Request& request, bool is_first,
                                    pugi::xml_document* xml) {
    StatusOr<pugi::xml_node> page = bucket_->CallForXml(request, xml);
    if (page.status().code() != Code::kNotFound) return page;
    if (is_first) return pugi::xml_node();
    return bucket_->Lacks(request, "its next page");
  }

  Status ForEachPage(S3Request request, const Markers& markers,
                     const std::function<void(const pugi::xml_node&)>& take,
                     const std::function<bool()>& has_enough = nullptr) {
    std::set<S3Query> asked;
    while (asked.insert(request.query).second) {
      pugi::xml_document xml;
      RAFTKV_ASSIGN_OR_RETURN(const pugi::xml_node page,
                              ReadPage(request, asked.size() == 1, &xml));
      take(page);
      if (has_enough && has_enough()) return Status::Ok();
      if (!page.child("IsTruncated").text().as_bool()) return Status::Ok();
      for (const auto& [element, parameter] : markers) {
        const std::string marker = page.child_value(element.c_str());
        if (!marker.empty()) request.query[parameter] = marker;
      }
    }
    return bucket_->Lacks(request, "a way to its next page");
  }

  Status RemoveBatch(std::span<const std::string> paths) {
    std::string body = R"(<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)";
    for (const std::string& path : paths)
      body += "<Object>" + XmlElement("Key", KeyOf(path)) + "</Object>";
    body += "</Delete>";
    pugi::xml_document xml;
    const StatusOr<pugi::xml_node> result = bucket_->CallForXml({.action = "remove files from",
                                                                 .method = "POST",
                                                                 .query = {{"delete", ""}},
                                                                 .body = body,
                                                                 .root = "DeleteResult",
                                                                 .is_slow = true},
                                                                &xml);
    // Some stores lack this request, or allow it only with rights to the whole bucket.
    if (!result.ok()) {
      // Credentials that may remove nothing should not cost a request for each file.
      if (result.status().code() == Code::kPermissionDenied) {
        RAFTKV_RETURN_IF_ERROR(Remove(paths.front()));
        paths = paths.subspan(1);
      }
      return Place::RemoveMany({paths.begin(), paths.end()});
    }
    std::map<std::string, pugi::xml_node> outcomes;  // by key
    for (const pugi::xml_node& each : result->children()) outcomes[each.child_value("Key")] = each;
    // Each kind of error is tried by itself, which tells a refusal from a passing failure.
    std::map<std::string, Status> refusals;  // by S3's code
    for (const std::string& path : paths) {
      const pugi::xml_node outcome = outcomes[KeyOf(path)];
      const std::string code = outcome.child_value("Code");
      const bool is_deleted = std::string_view(outcome.name()) == "Deleted";
      if (is_deleted) bucket_->recent.OnRemoved(path);
      if (is_deleted || refusals.contains(code)) continue;
      Status status = Remove(path);
      if (status.ok()) continue;
      if (status.code() != Code::kPermissionDenied) return status;
      refusals[code] = status;
    }
    return refusals.empty() ? Status::Ok() : refusals.begin()->second;
  }

  Status Delete(const S3Request& request) {
    const Status status = bucket_->Call(request).status();
    const bool is_gone = status.code() == Code::kNotFound || status.code() == Code::kOutOfRange;
    return is_gone ? Status::Ok() : status;
  }

  const std::string name_;
  const std::shared_ptr<S3Bucket> bucket_;
  ListingOrder order_;
};

}  // namespace

StatusOr<std::unique_ptr<Place>> OpenS3Place(const PlaceOptions& options,
                                             const S3Patience& patience, HttpSend send,
                                             uint64_t part_bytes_max) {
  RAFTKV_ASSIGN_OR_RETURN(S3Address address, ParseS3Address(options));
  RAFTKV_ASSIGN_OR_RETURN(auto credentials, S3CredentialSource::Open(options, address));
  const std::string ca_file = FlagOrVariable(options.s3_ca_file, {"AWS_CA_BUNDLE"});
  if (!ca_file.empty() && access(ca_file.c_str(), R_OK) != 0) {
    return InvalidArgument(SystemError("read " + ca_file).message() +
                           "; check --backup-s3-ca-file (or AWS_CA_BUNDLE)");
  }
  if (!send) {
    send = [http = std::make_shared<HttpClient>(ca_file)](const HttpCall& call) {
      return http->Send(call);
    };
  }
  auto bucket = std::make_shared<S3Bucket>(std::move(address), std::move(credentials),
                                           std::move(send), patience);
  bucket->part_bytes_max = part_bytes_max;
  RAFTKV_ASSIGN_OR_RETURN(bucket->encryption, S3EncryptionHeaders(options));
  return std::unique_ptr<Place>(std::make_unique<S3Place>(options.place, std::move(bucket)));
}

}  // namespace raftkv::backup
