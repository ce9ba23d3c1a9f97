#include "datadir/recover_request.h"

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string_view>

#include "datadir/markers.h"
#include "store/files/engine_files.h"

namespace raftkv::datadir {
namespace {

constexpr std::string_view kKeepRevisions = "keep-revisions\n";
constexpr std::string_view kHere = "here\n";
constexpr std::string_view kDone = "done\n";
constexpr std::string_view kBehind = "behind\n";
constexpr std::string_view kRefused = "refused\n";

}  // namespace

std::optional<std::string> ReadMarker(const std::string& data_dir, const char* name) {
  const std::string path = data_dir + "/" + name;
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return std::nullopt;
  std::ifstream file(path, std::ios::binary);
  if (!file) return std::nullopt;
  return std::string(std::istreambuf_iterator<char>(file), {});
}

Status RemoveMarker(const std::string& data_dir, const char* name) {
  const std::string path = data_dir + "/" + name;
  std::error_code error;
  if (std::filesystem::remove(path, error)) return store::SyncDirectory(data_dir);
  return error ? Status(Code::kIoError, "can't remove " + path + ": " + error.message())
               : Status::Ok();
}

Status WriteRecoverRequest(const std::string& data_dir, const RecoverRequest& request) {
  RAFTKV_RETURN_IF_ERROR(RemoveMarker(data_dir, kRecoverAnswerFile));
  std::string words;
  if (request.keeps_revisions) words += kKeepRevisions;
  if (request.ignores_better_survivors) words += kHere;
  return store::ReplaceFile(data_dir + "/" + kRecoverRequestFile, words);
}

std::optional<RecoverRequest> ReadRecoverRequest(const std::string& data_dir) {
  const std::optional<std::string> words = ReadMarker(data_dir, kRecoverRequestFile);
  if (!words) return std::nullopt;
  return RecoverRequest{words->find(kKeepRevisions) != std::string::npos,
                        words->find(kHere) != std::string::npos};
}

Status AnswerRecoverRequest(const std::string& data_dir, const StatusOr<std::string>& answer) {
  const Status& status = answer.status();
  std::string text(status.ok() ? kDone : status.code() == Code::kOutOfRange ? kBehind : kRefused);
  text += status.ok() ? *answer : status.message();
  const Status written = store::ReplaceFile(data_dir + "/" + kRecoverAnswerFile, text);
  RAFTKV_RETURN_IF_ERROR(RemoveMarker(data_dir, kRecoverRequestFile));
  return written;
}

std::optional<StatusOr<std::string>> TakeRecoverAnswer(const std::string& data_dir) {
  if (ReadRecoverRequest(data_dir)) return std::nullopt;
  const std::optional<std::string> text = ReadMarker(data_dir, kRecoverAnswerFile);
  if (!text) return std::nullopt;
  (void)RemoveMarker(data_dir, kRecoverAnswerFile);  // the next request would remove it too
  std::string rest = text->substr(text->find('\n') + 1);
  if (text->starts_with(kDone)) return StatusOr<std::string>(std::move(rest));
  const Code code = text->starts_with(kBehind) ? Code::kOutOfRange : Code::kFailedPrecondition;
  return StatusOr<std::string>(Status(code, std::move(rest)));
}

}  // namespace raftkv::datadir
