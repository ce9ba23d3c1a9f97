// Takes clients' calls to a node, and their answers from it.
#include <utility>
#include <variant>

#include "sim/node/node.h"
#include "store/records/command.h"

namespace raftkv::sim {

// In a timed run no scheduler does the work of the other threads, which takes no time there.
void SimNode::AfterCall() {
  Services& all = services();
  while (options_.is_timed &&
         (all.workers().Has(SimWorkers::kLoop) || all.workers().Has(SimWorkers::kReaders) ||
          all.leases().has_mail())) {
    all.workers().Run(SimWorkers::kLoop);
    all.workers().Run(SimWorkers::kReaders);
    if (all.leases().has_mail()) all.leases().Step();
  }
  TakeMail();
}

void SimNode::Call(ClientCall call) {
  const SimEnv::Scope scope(&env_);
  services().front().Call(std::move(call));
  AfterCall();
}

void SimNode::ReadKey(uint64_t request, std::string key) {
  etcdserverpb::RangeRequest range;
  range.set_key(std::move(key));
  Call({request, kRangeCall, range.SerializeAsString()});
}

void SimNode::RenewLease(uint64_t request, int64_t id) {
  const SimEnv::Scope scope(&env_);
  services().front().RenewLease(request, id);
  AfterCall();
}

void SimNode::Write(uint64_t request, std::string command) {
  const SimEnv::Scope scope(&env_);
  FrontEnd* const front = &services().front();
  const auto answer = [front, request](const store::ApplyResult& result) {
    const auto* put = std::get_if<etcdserverpb::PutResponse>(&result.response);
    front->GiveAnswer({.request = request,
                       .status = result.status,
                       .revision = put != nullptr ? put->header().revision() : 0});
  };
  const auto claim =
      server::Claim::ForWrite(store::DecodeCommand(command)->type, front->HolderOf(request));
  services().Write(std::move(command), answer, claim);
  AfterCall();
}

std::vector<Answer> SimNode::TakeAnswers() {
  FrontEnd& front = services().front();
  // The product would go on, but a read must not fail unless a fault explains it.
  OrFail(front.read_failure());
  if (front.reordered()) observer_->OnOvertaken(*this, *front.reordered());
  return front.TakeAnswers();
}

AdmissionCounts SimNode::admission_counts() const {
  AdmissionCounts counts = ended_counts_;
  if (!up()) return counts;
  Services& all = *process_->services;
  counts.writes_delayed += all.request_stats().writes_delayed;
  counts.calls_delayed += all.calls_delayed();
  counts.scans_begun_again += all.scan_stats().begun_again;
  for (size_t limit = 0; limit < counts.refused.size(); ++limit)
    counts.refused[limit] += process_->memory.refusals().count(static_cast<Limit>(limit));
  return counts;
}

}  // namespace raftkv::sim
