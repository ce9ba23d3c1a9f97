// Implements `raftkvctl quota`.
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/cli/cli11.h"
#include "common/formats/quantities.h"
#include "rules.grpc.pb.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/call.h"
#include "tools/ctl/quotas/quota_report.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {
namespace {

class QuotaCommands final : public Subcommands {
 public:
  explicit QuotaCommands(CLI::App* app) {
    constexpr char kExample[] = "raftkvctl quota set /registry/events/ --bytes 1GiB --keys 500000";
    constexpr char kPrefixHelp[] = "The prefix that the quota applies to; '' means all keys";
    CLI::App* const quota = AddGroup(app, "quota", {.topic = HelpTopic::kSecurity, .order = 1},
                                     "Limit the keys and bytes under a prefix", kExample);
    CLI::App* const set = Add(quota, "set", "Set a quota, or replace the one on this prefix",
                              kExample, std::bind_front(&QuotaCommands::Set, this));
    set->add_option("prefix", prefix_, kPrefixHelp)->required();
    set->add_option("--bytes", bytes_,
                    "Maximum total size of the current keys and values, such as 10GiB");
    set->add_option("--keys", keys_, "Maximum number of keys");
    set->add_flag("--warn-only", warn_only_, "Show when the quota is full, but refuse nothing");
    Add(quota, "list", {.only_reads = true}, "List the quotas and their use",
        "raftkvctl quota list", List);
    Add(quota, "remove", "Remove the quota on a prefix; its keys stay",
        "raftkvctl quota remove /registry/events/", std::bind_front(&QuotaCommands::Remove, this))
        ->add_option("prefix", prefix_, kPrefixHelp)
        ->required();
  }

 private:
  static int ReportCall(CallResult result, const char* command, const Output& output) {
    if (result.code == grpc::StatusCode::UNIMPLEMENTED)
      result.error = result.endpoint + " has no quotas: it is etcd";
    if (result.code == grpc::StatusCode::PERMISSION_DENIED)
      result.error += "; only the role root may change quotas";
    return Report(result, command, output);
  }

  static CallResult Ask(Client* client, raftkvpb::QuotasResponse* response) {
    const raftkvpb::QuotasRequest request;
    return client->Read(Bind<raftkvpb::Rules>(&raftkvpb::Rules::Stub::Quotas, request, response));
  }

  static int List(const Context& context) {
    raftkvpb::QuotasResponse response;
    const int code = ReportCall(Ask(context.client, &response), "quota list", context.output);
    if (code != kExitOk) return code;
    if (context.json) {
      *context.output.out << MessageJson(response).dump() << "\n";
    } else {
      *context.output.out << (response.quotas().empty() ? "No quotas.\n" : QuotaTable(response));
    }
    return kExitOk;
  }

  int Set(const Context& context) const {
    if (!bytes_ && !keys_) return UsageError(context.output, "quota set needs --bytes or --keys");
    raftkvpb::RuleChange change;
    raftkvpb::Quota* const quota = change.mutable_rule()->mutable_quota();
    quota->set_warn_only(warn_only_);
    if (bytes_) {
      const std::optional<uint64_t> bytes = ParseSize(*bytes_);
      if (!bytes) {
        return UsageError(context.output, "--bytes: '" + *bytes_ +
                                              "' is no size; write it like 1048576, 256MiB or 2GB");
      }
      quota->set_max_bytes(*bytes);
    }
    if (keys_) {
      // A number of keys may have a factor, as in 10k, but it is no number of bytes.
      const std::optional<uint64_t> keys = ParseSize(*keys_);
      if (!keys || keys_->find_first_of("bB") != std::string::npos) {
        return UsageError(context.output,
                          "--keys: '" + *keys_ + "' is no number; write it like 50000 or 50k");
      }
      quota->set_max_keys(*keys);
    }
    const int code = Send(context, "quota set", "set", &change);
    if (code == kExitOk && !warn_only_) NoteIfFull(context, quota->prefix());
    return code;
  }

  int Remove(const Context& context) const {
    raftkvpb::RuleChange change;
    change.set_remove(true);
    return Send(context, "quota remove", "removed", &change);
  }

  int Send(const Context& context, const char* command, const char* outcome,
           raftkvpb::RuleChange* change) const {
    const StatusOr<std::string> prefix = DecodeWord(prefix_, context.words);
    if (!prefix.ok()) return UsageError(context.output, prefix.status().message());
    change->mutable_rule()->mutable_quota()->set_prefix(*prefix);
    raftkvpb::RuleChangeResponse response;
    const CallResult result = context.client->Write(
        Bind<raftkvpb::Rules>(&raftkvpb::Rules::Stub::Change, *change, &response));
    if (const int code = ReportCall(result, command, context.output); code != kExitOk) return code;
    if (context.json) {
      *context.output.out << MessageJson(response).dump() << "\n";
    } else {
      *context.output.out << "Quota on " << QuotaPrefixLabel(*prefix) << " " << outcome << "\n";
    }
    return kExitOk;
  }

  // A typing error in a limit would otherwise show only in an application's errors.
  static void NoteIfFull(const Context& context, const std::string& prefix) {
    raftkvpb::QuotasResponse response;
    if (Ask(context.client, &response).verdict != Verdict::kDone) return;
    for (const raftkvpb::QuotaUse& use : response.quotas()) {
      if (use.quota().prefix() != prefix || use.state() != raftkvpb::QuotaUse::FULL) continue;
      *context.output.err << "note: it is full already (" << QuotaUseText(use)
                          << "), so new keys are refused\n";
    }
  }

  std::string prefix_;
  std::optional<std::string> bytes_;
  std::optional<std::string> keys_;
  bool warn_only_ = false;
};

}  // namespace

std::unique_ptr<Subcommands> AddQuotaCommands(CLI::App* app) {
  return std::make_unique<QuotaCommands>(app);
}

}  // namespace raftkv::tools::ctl
