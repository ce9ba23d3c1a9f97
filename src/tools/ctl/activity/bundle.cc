#include "tools/ctl/activity/bundle.h"

#include <set>
#include <sstream>

#include "common/formats/moment.h"
#include "tools/ctl/activity/key_hiding.h"
#include "tools/ctl/activity/questions.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/call.h"
#include "tools/ctl/monitor/doctor.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/ctl/quotas/quota_report.h"
#include "tools/ctl/subcommands.h"
#include "tools/support/output_file.h"

namespace raftkv::tools::ctl {
namespace {

// A bundle is made on bad days, so it takes what it can get, and lists the rest in "left_out".
nlohmann::ordered_json CollectBundle(Client* client, const raftkvpb::OverviewResponse& overview,
                                     const std::vector<Finding>& diagnosis) {
  using Request = raftkvpb::RecentRequest;
  struct Part {
    const char* name;
    Request::Subject subject;
    const char* list = name;
  };
  std::ostringstream findings;
  PrintFindings(diagnosis, {nullptr, &findings, &findings}, /*as_json=*/true);
  nlohmann::ordered_json bundle = {{"time", FormatMomentInUtc(NowMs())},
                                   {"left_out", nullptr},
                                   {"findings", nlohmann::ordered_json::parse(findings.str())},
                                   {"overview", MessageJson(overview)}};
  std::set<std::string> left_out;
  const auto has = [&left_out](const std::string& name, const auto& answer) {
    if (!answer.ok()) left_out.insert(name + ": " + answer.status().message());
    return answer.ok();
  };
  for (const Part& part : {Part{"events", Request::EVENTS}, Part{"slow", Request::SLOW},
                           Part{"clients", Request::CLIENTS}, Part{"traffic", Request::TRAFFIC},
                           Part{"trends", Request::TRENDS}, Part{"log", Request::LOG, "events"}}) {
    const auto recent = AskRecent(client, part.subject);
    if (!has(part.name, recent)) continue;
    bundle[part.name] = MessageJson(*recent)[part.list];
    for (const auto& missing : recent->missing())
      left_out.insert("member " + missing.member() + ": " + missing.error());
  }
  if (const auto space = AskSpace(client, {}, /*is_patient=*/false); has("space", space))
    bundle["space"] = MessageJson(*space);
  if (const auto quotas = AskQuotasOfMember(client); has("quotas", quotas))
    bundle["quotas"] = QuotasJson(*quotas);
  if (auto locks = AskLocks(client, ""); has("locks", locks)) {
    // Identities come from values.
    for (raftkvpb::HeldLock& lock : *locks->mutable_locks()) {
      lock.mutable_holder()->clear_identity();
      for (raftkvpb::LockClaim& waiter : *lock.mutable_waiters()) waiter.clear_identity();
    }
    bundle["locks"] = MessageJson(*locks);
  }
  bundle["left_out"] = left_out;
  return bundle;
}

}  // namespace

int RunDoctorWithBundle(Client* client, const Output& output, bool as_json, const std::string& path,
                        bool names_keys) {
  if (path.empty()) return UsageError(output, "--bundle needs the name of a file");
  raftkvpb::OverviewResponse overview;
  const CallResult fetched = FetchWholeOverview(client, &overview);
  std::vector<Finding> findings;
  const int code = PrintDiagnosis(client, fetched, overview, output, as_json, &findings);
  if (fetched.verdict != Verdict::kDone) {
    return Fail(output, "doctor",
                "no bundle was written; 'raftkv-dump events DATA-DIR' needs no running cluster");
  }
  bool is_whole = false;
  const Status written = WriteOutputFile(path, [&](NewFile* file) {
    nlohmann::ordered_json bundle = CollectBundle(client, overview, findings);
    if (!names_keys) HideKeyNames(&bundle);
    is_whole = bundle["left_out"].empty();
    for (const auto& lack : bundle["left_out"])
      *output.err << "the bundle lacks " << lack.get<std::string>() << "\n";
    return file->Write(bundle.dump(1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n");
  });
  if (!written.ok()) return Fail(output, "doctor", "--bundle: " + written.message());
  *output.err << "wrote " << path << ". It names "
              << (names_keys ? "keys" : "the first folders of keys")
              << ", users and addresses, but has no values.\n";
  return is_whole ? code : kExitFailed;
}

}  // namespace raftkv::tools::ctl
