// raftkv-dump sessions: what the applied state remembers of clients, so that a write that is sent
// again is applied once.
#include <optional>
#include <string>

#include "common/formats/base64.h"
#include "store/engine/kv_kinds.h"
#include "store/records/mvcc.h"
#include "store/records/session.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/commands/left_out.h"
#include "tools/dump/facts.h"
#include "tools/dump/read/state_reader.h"
#include "tools/dump/read/time_of_day.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

std::string AnswerName(store::AnswerKind kind) {
  switch (kind) {
    case store::AnswerKind::kNone:
      return "none";
    case store::AnswerKind::kPut:
      return "put";
    case store::AnswerKind::kDeleteRange:
      return "delete";
    case store::AnswerKind::kTxn:
      return "txn";
    case store::AnswerKind::kCompact:
      return "compact";
    case store::AnswerKind::kTooLarge:
      return "too-large";
    case store::AnswerKind::kAlarm:
      return "alarm";
    case store::AnswerKind::kLeaseGrant:
      return "lease-grant";
    case store::AnswerKind::kLeaseRevoke:
      return "lease-revoke";
    case store::AnswerKind::kAuth:
      return "auth";
  }
  return "unknown";
}

void Show(std::string_view client, const store::SessionRecord& session, const TimeOfDay& times,
          Report* report) {
  const uint64_t last_used_ms = times.OfStamp(session.last_used_ms);
  report->Record(
      [&] {
        std::string text = EscapeText(client) +
                           (session.user.empty() ? "" : " of user " + EscapeText(session.user)) +
                           "  sequence " + std::to_string(session.sequence) + ", last used " +
                           TimeText(last_used_ms) + ", answer " + AnswerName(session.kind) + " (" +
                           std::to_string(session.answer.size()) + " bytes)";
        if (!session.status.ok()) text += ", refused: " + session.status.ToString();
        return text;
      },
      [&] {
        Json json{{"type", "session"},
                  {"client", ToBase64(client)},
                  {"sequence", session.sequence},
                  {"last_used_ms", last_used_ms},
                  {"answer", AnswerName(session.kind)},
                  {"answer_bytes", session.answer.size()},
                  {"status", CodeName(session.status.code())}};
        if (!session.user.empty()) json["user"] = session.user;
        if (!session.status.ok()) json["message"] = session.status.message();
        return json;
      });
}

class SessionsCommand : public DirectoryCommand {
 public:
  explicit SessionsCommand(CLI::App* app)
      : DirectoryCommand(app,
                         {.name = "sessions",
                          .description = "List the client sessions, each with its last applied "
                                         "write and the response to it",
                          .example = "raftkv-dump sessions data/n1 --limit 20"},
                         Live::kAllowed) {
    AddReplay();
    this->app()->add_option("--client", client_, "Only the session of this client id");
    this->app()->add_option("--limit", limit_, "Maximum number of results");
  }

 private:
  Status RunOn(const NodeDirectory& directory, Report* report) override;

  std::optional<std::string> client_;
  std::optional<uint64_t> limit_;
};

Status SessionsCommand::RunOn(const NodeDirectory& directory, Report* report) {
  const TimeOfDay times(directory.engine());
  uint64_t shown = 0;
  RAFTKV_RETURN_IF_ERROR(ForEachKvRecord(
      StateOf(directory), store::kSessionKind, [&](std::string_view key, std::string_view bytes) {
        if (limit_ && shown >= *limit_) return false;
        std::string_view id;
        Status status = store::DecodeSessionKey(key, &id);
        if (status.ok() && client_ && id != *client_) return true;
        if (status.ok()) {
          const StatusOr<store::SessionRecord> session = store::DecodeSessionRecord(key, bytes);
          status = session.status();
          if (session.ok()) {
            ++shown;
            Show(id, *session, times, report);
          }
        }
        if (!status.ok()) report->Problem(status.message());
        return true;
      }));
  ReportNotShown(directory, report);
  ReportCount("sessions", shown, limit_, report);
  return Status::Ok();
}

}  // namespace

std::unique_ptr<Command> MakeSessionsCommand(CLI::App* app) {
  return std::make_unique<SessionsCommand>(app);
}

}  // namespace raftkv::tools::dump
