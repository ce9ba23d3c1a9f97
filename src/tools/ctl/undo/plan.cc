#include "tools/ctl/undo/plan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "tools/ctl/call.h"
#include "tools/ctl/undo/selected_keys.h"
#include "tools/support/progress.h"

namespace raftkv::tools::ctl::undo {
namespace {

// Walks through the old keys and the present ones side by side.
class Planner {
 public:
  Planner(Client* client, StepFile* old_keys, const Choices& choices, int64_t began_at, Plan* plan)
      : client_(client), old_keys_(old_keys), choices_(choices), began_at_(began_at), plan_(plan) {}

  // Reads at the plan's revision, or sets it if it is 0. Returns kOutOfRange if it is compacted.
  Status Run(const KeySelection& selection) {
    RAFTKV_RETURN_IF_ERROR(old_keys_->Rewind());
    RAFTKV_ASSIGN_OR_RETURN(old_, old_keys_->Next());
    Progress progress("comparing with the present", "keys");
    SelectedRead read{
        .revision = plan_->revision, .keys_only = choices_.deleted_only, .progress = &progress};
    read.on_key = [this](const mvccpb::KeyValue& kv) { return TakePresent(kv); };
    RAFTKV_ASSIGN_OR_RETURN(plan_->revision, ReadSelected(client_, selection, std::move(read)));
    while (old_) RAFTKV_RETURN_IF_ERROR(TakeOld(nullptr));
    return Status::Ok();
  }

 private:
  // A key that is newer than the undo gets a guard that fails.
  int64_t GuardOf(const mvccpb::KeyValue& now) const {
    return std::min(now.mod_revision(), began_at_);
  }

  Status TakePresent(const mvccpb::KeyValue& now) {
    while (old_ && old_->kv.key() < now.key()) RAFTKV_RETURN_IF_ERROR(TakeOld(nullptr));
    if (old_ && old_->kv.key() == now.key()) return TakeOld(&now);
    if (choices_.deleted_only) return Status::Ok();
    Step step;
    step.action = choices_.keep_new ? Action::kKeep : Action::kDelete;
    step.kv.set_key(now.key());
    step.kv.set_mod_revision(GuardOf(now));
    return Add(step);
  }

  // Deals with the next old key. `now` is null if it is absent.
  Status TakeOld(const mvccpb::KeyValue* now) {
    Step step = *std::move(old_);
    RAFTKV_ASSIGN_OR_RETURN(old_, old_keys_->Next());
    if (choices_.deleted_only && now != nullptr) return Status::Ok();
    const bool has_value = now != nullptr && now->value() == step.kv.value();
    if (has_value && now->lease() == step.kv.lease()) return Status::Ok();
    step.action = now == nullptr ? Action::kPutBack : Action::kChangeBack;
    step.frees_room = now != nullptr && step.kv.value().size() < now->value().size();
    step.kv.set_mod_revision(now == nullptr ? 0 : GuardOf(*now));
    if (step.kv.lease() == 0) return Add(step);
    RAFTKV_ASSIGN_OR_RETURN(const bool exists, LeaseExists(step.kv.lease()));
    if (exists) return Add(step);
    // An earlier undo has put it back, or its owner has, with a new lease that it should keep.
    if (has_value) return Status::Ok();
    DropLease(choices_, &step);
    return Add(step);
  }

  Status Add(const Step& step) {
    plan_->tally.Add(step);
    return plan_->steps->Append(step);
  }

  // Asks about one lease, because listing them all takes the right to read all their keys.
  StatusOr<bool> LeaseExists(int64_t id) {
    constexpr size_t kRememberedMax = 100'000;
    if (const auto known = leases_.find(id); known != leases_.end()) return known->second;
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    RAFTKV_ASSIGN_OR_RETURN(const auto response,
                            CallRead<etcdserverpb::Lease>(
                                client_, &etcdserverpb::Lease::Stub::LeaseTimeToLive, request));
    if (leases_.size() == kRememberedMax) leases_.clear();
    return leases_[id] = response.grantedttl() > 0;
  }

  Client* const client_;
  StepFile* const old_keys_;
  const Choices choices_;
  const int64_t began_at_;
  Plan* const plan_;
  std::optional<Step> old_;  // the next old key
  std::map<int64_t, bool> leases_;
};

}  // namespace

void DropLease(const Choices& choices, Step* step) {
  step->kv.clear_lease();
  if (choices.restore_expired) {
    step->loses_lease = true;
  } else {
    step->action = Action::kLeaveOut;
    step->kv.clear_value();
  }
}

StatusOr<int64_t> AskPresentRevision(Client* client, etcdserverpb::RangeRequest range) {
  range.clear_range_end();
  range.set_keys_only(true);
  etcdserverpb::RangeResponse response;
  const CallResult result =
      client->Read(Bind<etcdserverpb::KV>(&etcdserverpb::KV::Stub::Range, range, &response));
  if (result.verdict == Verdict::kDone) return response.header().revision();
  const bool is_unknown = result.code == grpc::StatusCode::UNIMPLEMENTED;
  return Status(is_unknown ? Code::kUnimplemented : Code::kUnavailable, result.error);
}

StatusOr<Plan> MakePlan(Client* client, const KeySelection& selection, int64_t began_at,
                        StepFile* old_keys, const Choices& choices,
                        const std::string& scratch_dir) {
  const auto plan_at = [&](int64_t revision) -> StatusOr<Plan> {
    Plan plan;
    plan.revision = revision;
    RAFTKV_ASSIGN_OR_RETURN(plan.steps, StepFile::Make(scratch_dir));
    RAFTKV_RETURN_IF_ERROR(Planner(client, old_keys, choices, began_at, &plan).Run(selection));
    RAFTKV_RETURN_IF_ERROR(plan.steps->Rewind());
    return plan;
  };
  StatusOr<Plan> plan = plan_at(began_at);
  if (plan.status().code() != Code::kOutOfRange) return plan;
  // Reading a backup can outlast the history. Then only deletions since can't be told from older ones.
  return plan_at(0);
}

}  // namespace raftkv::tools::ctl::undo
