#include "tools/ctl/undo/carry_out.h"

#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "common/errors/wire_texts.h"
#include "tools/ctl/call.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl::undo {
namespace {

// Within the defaults of --max-txn-ops and --max-request-bytes.
constexpr size_t kBatchStepsMax = 128;
constexpr size_t kBatchBytesMax = 1 << 20;

etcdserverpb::TxnRequest GuardedWrites(std::span<const Step> steps) {
  etcdserverpb::TxnRequest txn;
  for (const Step& step : steps) {
    etcdserverpb::Compare* guard = txn.add_compare();
    guard->set_key(step.kv.key());
    guard->set_target(etcdserverpb::Compare::MOD);
    guard->set_result(etcdserverpb::Compare::EQUAL);
    guard->set_mod_revision(step.kv.mod_revision());
    if (step.action == Action::kDelete) {
      txn.add_success()->mutable_request_delete_range()->set_key(step.kv.key());
      continue;
    }
    etcdserverpb::PutRequest* put = txn.add_success()->mutable_request_put();
    put->set_key(step.kv.key());
    put->set_value(step.kv.value());
    put->set_lease(step.kv.lease());
  }
  return txn;
}

// Returns whether an error may be due to some of the keys, so that others can still be written.
bool MayBeAboutKeys(const CallResult& result) {
  return result.code == grpc::StatusCode::INVALID_ARGUMENT ||
         result.code == grpc::StatusCode::NOT_FOUND ||
         result.code == grpc::StatusCode::PERMISSION_DENIED ||
         (result.code == grpc::StatusCode::RESOURCE_EXHAUSTED &&
          ReasonOfText(result.error) == Reason::kMessageTooLarge);
}

class StepWriter {
 public:
  StepWriter(Client* client, const Choices& choices, std::ostream* err, Outcome* outcome)
      : client_(client), choices_(choices), err_(err), outcome_(outcome) {}

  Status WriteAll(StepFile* steps, uint64_t writes) {
    Progress progress("undoing", "keys", writes);
    // Kubernetes deletes an object whose owner is missing, and owners are created first.
    if (choices_.deleted_only) RAFTKV_RETURN_IF_ERROR(steps->SortByCreation());
    // In this order, no state on the way is larger than both the first and the last. So quotas hold it.
    std::vector<Step> batch;
    size_t bytes = 0;
    for (const bool frees_room : {true, false}) {
      RAFTKV_RETURN_IF_ERROR(steps->Rewind());
      for (;;) {
        RAFTKV_ASSIGN_OR_RETURN(std::optional<Step> step, steps->Next());
        if (!step) break;
        if (!step->writes() || step->frees_room != frees_room) continue;
        const size_t more = 2 * step->kv.key().size() + step->kv.value().size();
        if (batch.size() == kBatchStepsMax || bytes + more > kBatchBytesMax) {
          RAFTKV_RETURN_IF_ERROR(Write(batch));
          progress.Add(batch.size());
          batch.clear();
          bytes = 0;
        }
        bytes += more;
        batch.push_back(*std::move(step));
      }
    }
    return Write(batch);
  }

 private:
  // Halves a batch that fails, until the keys that are to blame stand alone.
  Status Write(std::span<Step> steps) {
    if (steps.empty()) return Status::Ok();
    const etcdserverpb::TxnRequest txn = GuardedWrites(steps);
    etcdserverpb::TxnResponse response;
    const CallResult result =
        client_->Write(Bind<etcdserverpb::KV>(&etcdserverpb::KV::Stub::Txn, txn, &response));
    if (result.verdict == Verdict::kDone && response.succeeded()) {
      if (outcome_->revision_before == 0) {
        outcome_->revision_before = response.header().revision() - 1;
      }
      for (const Step& step : steps) outcome_->done.Add(step);
      return Status::Ok();
    }
    if (result.verdict != Verdict::kDone && result.verdict != Verdict::kFailed) {
      return {Code::kOutcomeUnknown,
              "outcome unknown: the write of the keys from " + QuoteText(steps.front().kv.key()) +
                  " to " + QuoteText(steps.back().kv.key()) +
                  " may have been applied, or may still be (" + result.error + ")"};
    }
    if (result.verdict == Verdict::kFailed && !MayBeAboutKeys(result)) {
      return {Code::kUnavailable, result.error};
    }
    if (steps.size() == 1) return GiveUpOrRetry(&steps.front(), result);
    RAFTKV_RETURN_IF_ERROR(Write(steps.first(steps.size() / 2)));
    return Write(steps.subspan(steps.size() / 2));
  }

  Status GiveUpOrRetry(Step* step, const CallResult& result) {
    *err_ << "raftkvctl: undo: " << QuoteText(step->kv.key());
    if (result.verdict == Verdict::kDone) {
      *err_ << " has changed meanwhile, and is left as it is\n";
      ++outcome_->changed_meanwhile;
    } else if (step->kv.lease() != 0 && result.code == grpc::StatusCode::NOT_FOUND) {
      *err_ << ": its lease has ended meanwhile\n";
      DropLease(choices_, step);
      if (step->writes()) return Write({step, 1});
      outcome_->done.Add(*step);
    } else {
      *err_ << " was refused: " << result.error << "\n";
      ++outcome_->refused;
    }
    return Status::Ok();
  }

  Client* const client_;
  const Choices choices_;
  std::ostream* const err_;
  Outcome* const outcome_;
};

}  // namespace

Outcome CarryOut(Client* client, const Plan& plan, const Choices& choices, std::ostream* err) {
  Outcome outcome;
  outcome.done.kept = plan.tally.kept;
  outcome.done.left_out = plan.tally.left_out;
  outcome.stopped =
      StepWriter(client, choices, err, &outcome).WriteAll(plan.steps.get(), plan.tally.writes());
  return outcome;
}

}  // namespace raftkv::tools::ctl::undo
