#include "tools/ctl/migrate/migration.h"

#include <algorithm>

#include "common/errors/reason.h"
#include "tools/ctl/call.h"
#include "tools/ctl/migrate/exact_copy.h"
#include "tools/ctl/migrate/revision_writer.h"
#include "tools/ctl/migrate/rewrite.h"
#include "tools/ctl/migrate/way_back.h"
#include "tools/support/stop_on_signal.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

// A call of a running migration outlasts an election, or the restart of a member.
ClientOptions Patient(ClientOptions options) {
  options.command_timeout = std::max(options.command_timeout, std::chrono::milliseconds(30'000));
  return options;
}

struct Beginning {
  etcdserverpb::ResponseHeader source;
  // How far an exact copy has come at the target, or why there can't be one.
  StatusOr<int64_t> copied;
  bool target_needs_login = false;
  bool has_switched = false;  // only the way back is left to do
};

Status CheckTargetIsEmpty(const etcdserverpb::RangeResponse& first, const Status& why_no_copy) {
  // Deleting its keys does not make such a target new again.
  if (why_no_copy.reason() == Reason::kUnfinishedCopy) {
    return InvalidArgument(why_no_copy.message() +
                           "; migrate needs an empty cluster, so create it anew, with empty data "
                           "directories");
  }
  if (first.kvs().empty()) return Status::Ok();
  return InvalidArgument("the target has keys, such as " + QuoteText(first.kvs(0).key()) +
                         "; migrate only writes to an empty cluster");
}

// Checks everything that can be checked before the first write.
StatusOr<Beginning> CheckClusters(const MigrationOptions& options) {
  Side source("source", options.source);
  Side target("target", options.target);
  RAFTKV_ASSIGN_OR_RETURN(const auto from, source.Header());
  RAFTKV_ASSIGN_OR_RETURN(const auto first, target.Range(AllKeysAt(/*revision=*/0, /*limit=*/1)));
  if (from.cluster_id() == first.header().cluster_id()) {
    return InvalidArgument(
        "--from and --to have the same cluster id; if they are two clusters, create the target "
        "with another --initial-cluster-token");
  }
  const StatusOr<int64_t> copied = AskHowFarCopied(&target, from.cluster_id());
  const Code refusal = copied.status().code();
  const bool is_lasting = refusal == Code::kFailedPrecondition || refusal == Code::kUnimplemented;
  const bool has_switched = options.keeps_way_back && refusal == Code::kFailedPrecondition &&
                            copied.status().reason() != Reason::kUnfinishedCopy;
  if (is_lasting && !has_switched)
    RAFTKV_RETURN_IF_ERROR(CheckTargetIsEmpty(first, copied.status()));
  RAFTKV_ASSIGN_OR_RETURN(const bool source_needs_login, NeedsLogin(&source));
  RAFTKV_ASSIGN_OR_RETURN(const bool target_needs_login, NeedsLogin(&target));
  if (options.keeps_way_back && target_needs_login && !source_needs_login) {
    RAFTKV_RETURN_IF_ERROR(CheckNeedsLoginToo(&source));
  }
  if (has_switched) return Beginning{from, copied, target_needs_login, has_switched};
  if (source_needs_login && !target_needs_login)
    RAFTKV_RETURN_IF_ERROR(CheckNeedsLoginToo(&target));
  if (!copied.ok() && !is_lasting) return copied.status();
  RAFTKV_ASSIGN_OR_RETURN(const etcd::Accounts accounts, AskForAccounts(&source));
  RAFTKV_RETURN_IF_ERROR(CheckAccountsCanBeCopied(accounts, options.passwords));
  if (options.is_reseeded) {
    return InvalidArgument(
        "--reseeded is for the time after the switch: --to must be the raftkv cluster that serves "
        "the clients");
  }
  const bool resumes = copied.ok() && *copied > 1;
  if (!resumes) RAFTKV_RETURN_IF_ERROR(CheckHasOnlyRoot(&target));
  return Beginning{from, copied, target_needs_login};
}

// Says how far a migration has come.
struct Migrated {
  int64_t revision = 0;  // the last one that was copied
  bool keeps_revisions = true;
};

int MigrateAndTell(const MigrationOptions& options, const Output& output, Migrated* migrated) {
  // Ask for passwords first, while Ctrl-C still ends the program.
  for (const auto& login : {options.source.login, options.target.login}) {
    const Status prepared = login ? login->Prepare() : Status::Ok();
    if (!prepared.ok()) return Fail(output, "migrate", prepared.message());
  }
  // A trial runs as a service, and a reboot of its machine must not switch over.
  StopOnSignal stop(options.is_trial ? StopOnSignal::Mode::kWhenArmed
                                     : StopOnSignal::Mode::kAtOnce);
  const StatusOr<Beginning> beginning = CheckClusters(options);
  if (!beginning.ok()) return Fail(output, "migrate", beginning.status().message());
  MigrationOptions patient = options;
  patient.source = Patient(options.source);
  patient.target = Patient(options.target);
  // Nobody depends on the password of a root who need not log in.
  patient.copies_root_password = options.copies_root_password || !beginning->target_needs_login;
  if (beginning->has_switched) return RunWayBack(patient, &migrated->revision, output, &stop);
  std::string why_not_exact = "the target is not a new cluster of this version of raftkv";
  if (beginning->copied.ok()) {
    migrated->revision = *beginning->copied;
    const std::optional<int> exit_code =
        RunExactCopy(patient, beginning->source, &migrated->revision, output, &stop);
    if (exit_code == kExitOk && options.keeps_way_back)
      return RunWayBack(patient, &migrated->revision, output, &stop);
    if (exit_code) return *exit_code;
    why_not_exact = "the source gives no snapshot in etcd's format";
  }
  if (options.is_trial || options.is_read_only) {
    return Fail(
        output, "migrate",
        "--trial, --way-back and --read-only need equal revisions, which can't be kept, because " +
            why_not_exact);
  }
  *output.out << "revisions, history and passwords can't be kept, because " << why_not_exact
              << std::endl;
  *migrated = {beginning->source.revision(), /*keeps_revisions=*/false};
  return RunRewrite(patient, &migrated->revision, output, stop.token());
}

}  // namespace

int RunMigration(const MigrationOptions& options, const Output& output) {
  Migrated migrated;
  const int code = MigrateAndTell(options, {output.printer, output.prose(), output.err}, &migrated);
  if (code == kExitOk) {
    PrintResult(output, {{"revision", migrated.revision},
                         {"keeps_revisions", migrated.keeps_revisions},
                         {"clients_belong_at", options.keeps_way_back ? "source" : "target"}});
  }
  return code;
}

}  // namespace raftkv::tools::ctl
