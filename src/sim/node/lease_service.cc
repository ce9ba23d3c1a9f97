#include "sim/node/lease_service.h"

namespace raftkv::sim {

LeaseService::LeaseService(const server::LeaseMemberOptions& options, store::KvStore* store,
                           server::Replica* replica, uint64_t seed)
    : options_(options),
      replica_(replica),
      rng_(seed),
      member_(options, rng_.Next() >> 1, store, this) {
  store->SetLeaseObserver([this](std::vector<store::LeaseEvent> events) {
    inbox_.push_back([this, events = std::move(events)] { member_.OnEvents(events); });
  });
}

void LeaseService::Ask(int64_t id, bool renew, Time now,
                       std::function<void(StatusOr<server::LeaseStanding>)> done) {
  inbox_.push_back([this, question = server::LeaseQuestion{id, renew, std::move(done),
                                                           now + options_.request_timeout}] {
    member_.Ask(question);
  });
}

void LeaseService::OnRole(Term leads_in, NodeId leader) {
  if (leads_in != leads_in_) ended_term_ = std::exchange(leads_in_, leads_in);
  inbox_.push_back([this, leads_in, leader] { member_.OnRole(leads_in, leader); });
}

void LeaseService::OnBacklog(server::BacklogUpdate update) {
  inbox_.push_back([this, update = std::move(update)] { member_.OnBacklog(update); });
}

void LeaseService::OnFrame(NodeId from, LeaseFrame frame) {
  inbox_.push_back([this, from, frame = std::move(frame)] {
    for (const server::LeaseRelay::Sent& question : frame.questions) {
      member_.OnQuestion(from, question);
    }
    for (const server::LeaseAnswer& answer : frame.answers) member_.OnAnswer(answer);
  });
}

void LeaseService::Work(Time now) {
  now_ = now;
  member_.SetTime(now);
  for (size_t n = rng_.Below(inbox_.size() + 1); n > 0; --n) {
    const std::function<void()> run = std::move(inbox_.front());
    inbox_.pop_front();
    run();
  }
  next_ = member_.Work();
  if (!ended_term_.none()) ProposeLateExpiry(std::exchange(ended_term_, Term()));
}

// The lease thread may propose an expiry just before it hears that its term is over. That hardly
// ever happens by chance, so it is done after every term. The replica must refuse it.
void LeaseService::ProposeLateExpiry(Term term) {
  server::ReplicaWrite write;
  write.id = term.value();
  write.command = store::EncodeCommand(store::CommandType::kLeaseExpire, write.id, {},
                                       store::EncodeLeaseExpiry({term, {{1, Index(1)}}}));
  write.done = [](const store::ApplyResult&) {};
  write.deadline = now_ + options_.request_timeout;
  write.only_in = term;
  replica_->Write(std::move(write));
}

void LeaseService::AskQuorum(server::ReadNeeds needs, std::chrono::milliseconds timeout,
                             std::function<void(const Status&)> done) {
  server::ReplicaRead read;
  read.ready = [this, done = std::move(done)](const Status& status) {
    inbox_.push_back([done, status] { done(status); });
  };
  read.deadline = now_ + timeout;
  read.needs = needs;
  replica_->Read(std::move(read));
}

void LeaseService::Propose(Term term, store::CommandType type, const std::string& body,
                           std::function<void(const Status&)> done) {
  server::ReplicaWrite write;
  write.id = rng_.Next();
  write.ends_at_commit = EndsAtCommit(type);
  write.command = store::EncodeCommand(type, write.id, {}, body);
  write.done = [this, done = std::move(done)](const store::ApplyResult& result) {
    inbox_.push_back([done, status = result.status] { done(status); });
  };
  write.deadline = now_ + options_.request_timeout;
  write.only_in = term;
  replica_->Write(std::move(write));
}

std::chrono::microseconds LeaseService::LastExpiryCost() { return std::chrono::microseconds(100); }

}  // namespace raftkv::sim
