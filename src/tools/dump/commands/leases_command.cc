// raftkv-dump leases: the leases of the applied state, and the keys attached to them.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/formats/base64.h"
#include "store/engine/kv_kinds.h"
#include "store/records/lease.h"
#include "store/tables/lease_reader.h"
#include "tools/ctl/printer.h"
#include "tools/ctl/requests.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/commands/left_out.h"
#include "tools/dump/read/state_reader.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

class LeasesCommand : public DirectoryCommand {
 public:
  explicit LeasesCommand(CLI::App* app)
      : DirectoryCommand(app,
                         {.name = "leases",
                          .description = "List the leases by id. Their remaining time is not "
                                         "stored, because only the leader tracks it",
                          .example = "raftkv-dump leases data/n1 --keys"},
                         Live::kAllowed) {
    AddReplay();
    this->app()->add_option("--id", id_text_, "Only this lease, in hexadecimal");
    this->app()->add_flag("--keys", keys_, "Show the keys attached to each");
    this->app()->add_option("--limit", limit_, "Maximum number of results");
  }

 private:
  Status PrepareOptions() override;
  Status RunOn(const NodeDirectory& directory, Report* report) override;

  Status CountKeys(store::Engine* engine, Report* report);
  Status Show(store::Engine* engine, const store::Lease& lease, Report* report) const;

  std::string id_text_;
  std::optional<int64_t> id_;
  bool keys_ = false;
  std::optional<uint64_t> limit_;
  std::map<int64_t, uint64_t> counts_;  // keys by lease
};

Status LeasesCommand::PrepareOptions() {
  if (id_text_.empty()) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(id_, ctl::ParseLeaseId(id_text_));
  return Status::Ok();
}

Status LeasesCommand::CountKeys(store::Engine* engine, Report* report) {
  return ForEachKvRecord(engine, store::kLeaseKeyKind, [&](std::string_view key, std::string_view) {
    int64_t lease = 0;
    std::string_view user_key;
    const Status status = store::DecodeLeaseAttachmentKey(key, &lease, &user_key);
    if (status.ok()) {
      ++counts_[lease];
    } else {
      report->Problem(status.message());
    }
    return true;
  });
}

Status LeasesCommand::Show(store::Engine* engine, const store::Lease& lease, Report* report) const {
  std::vector<std::string> keys;
  if (keys_) {
    RAFTKV_ASSIGN_OR_RETURN(keys, store::ReadLeaseKeys({engine->db(), engine->kv()}, lease.id));
  }
  const auto count = counts_.find(lease.id);
  const uint64_t attached = count == counts_.end() ? 0 : count->second;
  report->Record(
      [&] {
        std::string text = ctl::LeaseIdText(lease.id) + "  TTL " + std::to_string(lease.ttl_s) +
                           " s, granted at index " + std::to_string(lease.granted.value()) + ", " +
                           std::to_string(attached) + " keys";
        if (lease.remaining_s != 0) {
          text += ", " + std::to_string(lease.remaining_s) + " s left at its last checkpoint";
        }
        if (lease.ending) text += ", ending: its other keys are deleted";
        for (const std::string& key : keys) text += "\n  " + QuoteText(key);
        return text;
      },
      [&] {
        Json json{{"type", "lease"},
                  {"id", lease.id},
                  {"ttl", lease.ttl_s},
                  {"remaining", lease.remaining_s},
                  {"granted_index", lease.granted.value()},
                  {"ending", lease.ending},
                  {"key_count", attached}};
        if (keys_) json["keys"] = Json::array();
        for (const std::string& key : keys) json["keys"].push_back(ToBase64(key));
        return json;
      });
  return Status::Ok();
}

Status LeasesCommand::RunOn(const NodeDirectory& directory, Report* report) {
  store::Engine* const engine = StateOf(directory);
  RAFTKV_RETURN_IF_ERROR(CountKeys(engine, report));
  uint64_t shown = 0;
  Status reading = Status::Ok();
  const Status read =
      ForEachKvRecord(engine, store::kLeaseKind, [&](std::string_view key, std::string_view bytes) {
        if (limit_ && shown >= *limit_) return false;
        const StatusOr<store::Lease> lease = store::DecodeLeaseRecord(key, bytes);
        if (!lease.ok()) {
          report->Problem(lease.status().message());
          return true;
        }
        if (id_ && lease->id != *id_) return true;
        ++shown;
        reading = Show(engine, *lease, report);
        return reading.ok();
      });
  RAFTKV_RETURN_IF_ERROR(read);
  RAFTKV_RETURN_IF_ERROR(reading);
  ReportNotShown(directory, report);
  ReportCount("leases", shown, limit_, report);
  return Status::Ok();
}

}  // namespace

std::unique_ptr<Command> MakeLeasesCommand(CLI::App* app) {
  return std::make_unique<LeasesCommand>(app);
}

}  // namespace raftkv::tools::dump
