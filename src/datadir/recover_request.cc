#include "datadir/recover_request.h"

#include <string_view>

#include "datadir/markers.h"
#include "store/files/engine_files.h"

namespace raftkv::datadir {
namespace {

constexpr std::string_view kKeepRevisions = "keep-revisions\n";
constexpr std::string_view kHere = "here\n";
constexpr std::string_view kTakeover = "take-over\n";
constexpr std::string_view kPlan = "plan\n";
constexpr std::string_view kDone = "done\n";
constexpr std::string_view kBehind = "behind\n";
constexpr std::string_view kRefused = "refused\n";

}  // namespace

Status WriteRecoverRequest(const std::string& data_dir, const RecoverRequest& request,
                           rocksdb::Env* env) {
  RAFTKV_RETURN_IF_ERROR(RemoveMarker(data_dir, kRecoverAnswerFile, env));
  std::string words;
  if (request.keeps_revisions) words += kKeepRevisions;
  if (request.ignores_better_survivors) words += kHere;
  if (request.is_takeover) words += kTakeover;
  return store::ReplaceFile(data_dir + "/" + kRecoverRequestFile, words, env);
}

std::optional<RecoverRequest> ReadRecoverRequest(const std::string& data_dir, rocksdb::Env* env) {
  const std::optional<std::string> words = ReadMarker(data_dir, kRecoverRequestFile, env);
  if (!words) return std::nullopt;
  return RecoverRequest{words->contains(kKeepRevisions), words->contains(kHere),
                        words->contains(kTakeover)};
}

Status WriteTakeoverRequest(const std::string& data_dir, TakeoverStep step, rocksdb::Env* env) {
  RAFTKV_RETURN_IF_ERROR(RemoveMarker(data_dir, kRecoverAnswerFile, env));
  return store::ReplaceFile(data_dir + "/" + kTakeoverRequestFile,
                            std::string(step == TakeoverStep::kPlan ? kPlan : kTakeover), env);
}

std::optional<TakeoverStep> TakeTakeoverRequest(const std::string& data_dir, rocksdb::Env* env) {
  const std::optional<std::string> word = ReadMarker(data_dir, kTakeoverRequestFile, env);
  if (!word || !RemoveMarker(data_dir, kTakeoverRequestFile, env).ok()) return std::nullopt;
  return *word == kTakeover ? TakeoverStep::kCarryOut : TakeoverStep::kPlan;
}

Status AnswerRecoverRequest(const std::string& data_dir, const StatusOr<std::string>& answer,
                            rocksdb::Env* env) {
  const Status& status = answer.status();
  std::string text(status.ok() ? kDone : status.code() == Code::kOutOfRange ? kBehind : kRefused);
  text += status.ok() ? *answer : status.message();
  const Status written = store::ReplaceFile(data_dir + "/" + kRecoverAnswerFile, text, env);
  RAFTKV_RETURN_IF_ERROR(RemoveMarker(data_dir, kRecoverRequestFile, env));
  return written;
}

std::optional<StatusOr<std::string>> TakeRecoverAnswer(const std::string& data_dir,
                                                       rocksdb::Env* env) {
  if (ReadRecoverRequest(data_dir, env)) return std::nullopt;
  const std::optional<std::string> text = ReadMarker(data_dir, kRecoverAnswerFile, env);
  if (!text) return std::nullopt;
  (void)RemoveMarker(data_dir, kRecoverAnswerFile, env);  // the next request would remove it too
  std::string rest = text->substr(text->find('\n') + 1);
  if (text->starts_with(kDone)) return StatusOr<std::string>(std::move(rest));
  const Code code = text->starts_with(kBehind) ? Code::kOutOfRange : Code::kFailedPrecondition;
  return StatusOr<std::string>(Status(code, std::move(rest)));
}

}  // namespace raftkv::datadir
