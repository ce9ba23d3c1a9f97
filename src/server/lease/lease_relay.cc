#include "server/lease/lease_relay.h"

#include <algorithm>
#include <utility>

namespace raftkv::server {
namespace {

// Short against the TTLs, long enough for a message to carry hundreds under load.
constexpr auto kCollectFor = std::chrono::milliseconds(2);
// A node that was asked and does not lead will know the leader soon, and so will this one.
constexpr auto kAfterRefusal = std::chrono::milliseconds(50);

}  // namespace

void LeaseRelay::Add(LeaseQuestion question, Time now) {
  const Time due = now + kCollectFor;
  questions_.emplace_hint(questions_.end(), next_number_++, Asked{std::move(question), due});
  next_ = std::min(next_, due);
}

std::vector<LeaseRelay::Sent> LeaseRelay::Take(Time now) {
  std::vector<Sent> sent;
  if (now < next_) return sent;
  next_ = Time::max();
  for (auto& [number, asked] : questions_) {
    // What came a moment ago goes along.
    if (asked.due <= now + kCollectFor) {
      sent.push_back({number, asked.question.id, asked.question.renew});
      asked.due = now + resend_after_;
    }
    next_ = std::min(next_, asked.due);
  }
  return sent;
}

void LeaseRelay::OnNewLeader(Time now) {
  for (auto& [number, asked] : questions_) asked.due = now;
  if (!questions_.empty()) next_ = now;
}

void LeaseRelay::OnAnswer(uint64_t number, const LeaseStanding& standing) {
  const auto node = questions_.extract(number);
  if (!node.empty()) node.mapped().question.done(standing);
}

void LeaseRelay::OnRefused(uint64_t number, Time now) {
  const auto it = questions_.find(number);
  if (it == questions_.end()) return;
  it->second.due = now + kAfterRefusal;
  next_ = std::min(next_, it->second.due);
}

void LeaseRelay::Expire(Time now, const Status& status) {
  std::erase_if(questions_, [&](const auto& entry) {
    if (entry.second.question.deadline > now) return false;
    entry.second.question.done(status);
    return true;
  });
}

std::vector<LeaseQuestion> LeaseRelay::TakeAll() {
  std::vector<LeaseQuestion> questions;
  for (auto& [number, asked] : questions_) questions.push_back(std::move(asked.question));
  questions_.clear();
  next_ = Time::max();
  return questions;
}

}  // namespace raftkv::server
