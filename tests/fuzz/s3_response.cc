// S3's responses, as the real client reads them (src/backup/place/s3_place.h). The input's first line
// names an operation, and the rest has the responses (http_script.h).
#include <absl/strings/numbers.h>

#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "backup/place/paths.h"
#include "backup/place/s3_place.h"
#include "fuzz/fuzz.h"
#include "fuzz/http_script.h"

namespace raftkv::fuzz {
namespace {

class ScriptedS3 {
 public:
  explicit ScriptedS3(std::string_view input)
      : script_(input), operation_(TakeUntil("\n", &script_)) {}

  void Check() {
    const backup::PlaceOptions options{.place = "s3://bucket/p",
                                       .s3_endpoint = "http://s3.invalid",
                                       .s3_region = "us-east-1",
                                       .s3_access_key = "AKIAFUZZ",
                                       .s3_secret_key = kScriptSecret,
                                       .s3_address_style = "path"};
    const std::chrono::milliseconds no_wait(0);
    const auto respond = [this](const backup::HttpCall& call) { return Respond(call); };
    const auto place =
        backup::OpenS3Place(options, {no_wait, no_wait}, respond, /*part_bytes_max=*/5).value();
    const Status status = Operate(place.get());
    RequireFitForLog(status);
    // To remove a file that is missing is no error.
    Require(!status.ok() || has_good_status_ || operation_ == "remove",
            "an operation succeeds though every request has failed");
  }

 private:
  Status Operate(backup::Place* place) {
    if (operation_ == "read") return Read(place);
    if (operation_ == "write") return backup::WriteWhole(place, "f/a", "bytes");
    if (operation_ == "parts") return WriteInParts(place);
    if (operation_ == "remove") return place->RemoveMany({"f/a", "f/b"});
    if (operation_ == "unfinished") return place->RemoveUnfinished("f");
    std::vector<std::string> names;
    std::string last;
    if (operation_ == "folders") {
      RAFTKV_ASSIGN_OR_RETURN(names, place->Folders());
    } else {
      last = "a";
      RAFTKV_ASSIGN_OR_RETURN(const auto files, place->List("f", last));
      for (const backup::StoredFile& file : files) names.push_back(file.name);
    }
    for (const std::string& name : names) {
      Require(backup::IsPlaceName(name), "a listed name could lead out of its folder");
      Require(std::exchange(last, name) < name, "a list is out of order");
    }
    return Status::Ok();
  }

  Status WriteInParts(backup::Place* place) {
    RAFTKV_RETURN_IF_ERROR(backup::WriteWhole(place, "f/a", "two parts"));
    Require(stored_parts_ == std::set<std::string>{"two p", "arts"},
            "an upload succeeds without all of its parts");
    return Status::Ok();
  }

  Status Read(backup::Place* place) {
    RAFTKV_RETURN_IF_ERROR(place->Read("f/a", [this](std::string_view bytes) {
      Require(streamed_.Header("etag") == first_.Header("etag"),
              "two versions of a file are mixed");
      bytes_read_ += bytes.size();
      return Status::Ok();
    }));
    uint64_t announced = 0;
    if (first_.status == 200 && absl::SimpleAtoi(first_.Header("content-length"), &announced)) {
      Require(bytes_read_ >= announced, "a part of a file passes for the whole");
    }
    return Status::Ok();
  }

  void CheckRequest(const backup::HttpCall& call) const {
    Require(call.url.starts_with("http://s3.invalid/bucket") && backup::FitsInHeader(call.url),
            "a request leaves the bucket");
    for (const auto& [name, value] : call.headers) {
      Require(backup::FitsInHeader(value), "a response can add a header to a request");
    }
    Require(bytes_read_ == 0 ||
                call.headers.at("range") == "bytes=" + std::to_string(bytes_read_) + "-",
            "a download goes on at the wrong byte");
    if (call.method != "DELETE") return;
    Require(call.url.starts_with("http://s3.invalid/bucket/p/f/") &&
                call.url.find("/../") == std::string::npos,
            "something outside the folder is removed");
    const bool is_abort =
        call.url.find("?uploadId=") != std::string::npos && !call.url.ends_with('=');
    Require(is_abort || operation_ == "remove", "a file is removed in place of an upload");
  }

  // Hands the body over as HttpClient does.
  backup::HttpAnswer Respond(const backup::HttpCall& call) {
    CheckRequest(call);
    backup::HttpAnswer response = TakeHttpResponse(&script_);
    has_good_status_ |= response.has_good_status();
    if (call.method == "PUT" && response.has_good_status()) stored_parts_.emplace(call.body);
    if (!call.stream || !response.has_good_status()) return response;
    const std::string body = std::exchange(response.body, {});
    streamed_ = response;
    if (bytes_read_ == 0 && !body.empty()) first_ = response;
    constexpr size_t kPacketBytes = 3;
    for (size_t at = 0; at < body.size(); at += kPacketBytes) {
      if (call.stream(response, std::string_view(body).substr(at, kPacketBytes))) continue;
      response.failure = backup::HttpAnswer::Failure::kStopped;
      break;
    }
    return response;
  }

  std::string_view script_;
  const std::string_view operation_;
  bool has_good_status_ = false;
  backup::HttpAnswer first_;     // the response with which the download began
  backup::HttpAnswer streamed_;  // the one that it reads now
  uint64_t bytes_read_ = 0;
  std::set<std::string> stored_parts_;
};

}  // namespace

FUZZ_TARGET(s3_response) { ScriptedS3(input).Check(); }

}  // namespace raftkv::fuzz
