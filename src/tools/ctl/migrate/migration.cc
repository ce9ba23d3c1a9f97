#include "tools/ctl/migrate/migration.h"

#include <algorithm>

#include "common/errors/reason.h"
#include "tools/ctl/migrate/exact_copy.h"
#include "tools/ctl/migrate/revision_writer.h"
#include "tools/ctl/migrate/rewrite.h"
#include "tools/support/stop_on_signal.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

// A call of a running migration outlasts an election, or the restart of a member.
ClientOptions Patient(ClientOptions options) {
  options.command_timeout = std::max(options.command_timeout, std::chrono::milliseconds(30'000));
  return options;
}

// Returns whether authentication is on. etcd 3.4 has no call for that, but a failed login tells.
StatusOr<bool> NeedsLogin(Side* side) {
  const Status refusal =
      side->Call(&etcdserverpb::Auth::Stub::Authenticate, etcdserverpb::AuthenticateRequest())
          .status();
  if (refusal.reason() == Reason::kAuthNotEnabled) return false;
  if (refusal.ok() || refusal.reason() == Reason::kAuthFailed) return true;
  return refusal;
}

struct Beginning {
  etcdserverpb::ResponseHeader source;
  // How far an exact copy has come at the target, or why there can't be one.
  StatusOr<int64_t> copied;
  bool target_needs_login = false;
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
  if (is_lasting) RAFTKV_RETURN_IF_ERROR(CheckTargetIsEmpty(first, copied.status()));
  RAFTKV_ASSIGN_OR_RETURN(const bool source_needs_login, NeedsLogin(&source));
  RAFTKV_ASSIGN_OR_RETURN(const bool target_needs_login, NeedsLogin(&target));
  if (source_needs_login && !target_needs_login) {
    return InvalidArgument(
        "the source needs a login, but the target would show the data without one; there, run "
        "'raftkvctl user add root' and 'raftkvctl auth enable', then use --to-user");
  }
  if (!copied.ok() && !is_lasting) return copied.status();
  RAFTKV_ASSIGN_OR_RETURN(const etcd::Accounts accounts, AskForAccounts(&source));
  RAFTKV_RETURN_IF_ERROR(CheckAccountsCanBeCopied(accounts, options.passwords));
  const bool resumes = copied.ok() && *copied > 1;
  if (!resumes) RAFTKV_RETURN_IF_ERROR(CheckHasOnlyRoot(&target));
  return Beginning{from, copied, target_needs_login};
}

}  // namespace

int RunMigration(const MigrationOptions& options, const Output& output) {
  // Ask for passwords first, while Ctrl-C still ends the program.
  for (const auto& login : {options.source.login, options.target.login}) {
    const Status prepared = login ? login->Prepare() : Status::Ok();
    if (!prepared.ok()) return Fail(output, "migrate", prepared.message());
  }
  const StopOnSignal stop;
  const StatusOr<Beginning> beginning = CheckClusters(options);
  if (!beginning.ok()) return Fail(output, "migrate", beginning.status().message());
  MigrationOptions patient = options;
  patient.source = Patient(options.source);
  patient.target = Patient(options.target);
  // Nobody depends on the password of a root who need not log in.
  patient.copies_root_password = options.copies_root_password || !beginning->target_needs_login;
  std::string why_not_exact = "the target is not a new cluster of this version of raftkv";
  if (beginning->copied.ok()) {
    const std::optional<int> exit_code =
        RunExactCopy(patient, beginning->source, *beginning->copied, output, stop.token());
    if (exit_code) return *exit_code;
    why_not_exact = "the source gives no snapshot in etcd's format";
  }
  *output.out << "revisions, history and passwords can't be kept, because " << why_not_exact
              << std::endl;
  return RunRewrite(patient, beginning->source.revision(), output, stop.token());
}

}  // namespace raftkv::tools::ctl
