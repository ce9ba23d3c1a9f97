#include "server/api/quotas/quota_guard.h"

#include <string>
#include <utility>

#include "common/etcd_errors.h"
#include "common/events/events.h"
#include "store/mvcc/growth.h"

namespace raftkv::server {
namespace {

// etcd's clients don't back off, so a flood would come back at once. This stays below the time from
// which a request counts as slow.
constexpr std::chrono::milliseconds kPauseBeforeQuotaRefusal{50};
constexpr std::chrono::milliseconds kPauseForQuotaRoom{10};
constexpr std::chrono::seconds kQuotaWaitMax{5};
constexpr std::chrono::minutes kPauseAfterFailedCount{1};

}  // namespace

// Only one step at a time works on it.
struct QuotaGuard::Check {
  std::function<Status(store::MvccView*, const store::ReadBounds&, store::PrefixChanges*,
                       store::PrefixChanges*)>
      measure;
  size_t request_bytes = 0;
  RequestContext context;
  Then then;
  Clock::time_point began = Clock::now();
  bool has_caught_up = false;
  uint64_t measured_at = 0;
  std::optional<store::PrefixChanges> growth;
  std::optional<store::PrefixChanges> gross;
};

QuotaGuard::QuotaGuard(RequestPath* path, const store::KvStore* store, ReadLanes* lanes)
    : path_(path),
      store_(store),
      lanes_(lanes),
      ledger_(store),
      held_(lanes->memory().ForBuffer(64 << 20)) {}

template <typename Request>
std::optional<QuotaClaim> QuotaGuard::ClaimAtOnce(const Request& request) {
  store::PrefixChanges growth = ledger_.NoGrowth();
  store::AddMostGrowth(request, &growth);
  QuotaLedger::Decision decision =
      ledger_.Decide(growth, growth, /*measured_at=*/0, /*is_final=*/false, Clock::now());
  if (decision.verdict != QuotaVerdict::kAdmit) return std::nullopt;
  return std::move(decision.claim);
}

template <typename Request>
void QuotaGuard::Claim(std::shared_ptr<const Request> request, const RequestContext& context,
                       Then then) {
  if (Status status = path_->CheckVoting(); !status.ok()) return then(std::move(status));
  const auto check = std::make_shared<Check>();
  check->request_bytes = request->ByteSizeLong();
  check->measure = [request](store::MvccView* view, const store::ReadBounds& bounds,
                             store::PrefixChanges* growth, store::PrefixChanges* gross) {
    return store::AddGrowth(view, bounds, *request, growth, gross);
  };
  check->context = context;
  check->then = std::move(then);
  Look(check);
}

template std::optional<QuotaClaim> QuotaGuard::ClaimAtOnce(const etcdserverpb::PutRequest&);
template std::optional<QuotaClaim> QuotaGuard::ClaimAtOnce(const etcdserverpb::TxnRequest&);
template void QuotaGuard::Claim(std::shared_ptr<const etcdserverpb::PutRequest>,
                                const RequestContext&, Then);
template void QuotaGuard::Claim(std::shared_ptr<const etcdserverpb::TxnRequest>,
                                const RequestContext&, Then);

void QuotaGuard::Look(const std::shared_ptr<Check>& check) {
  // The read has no response, so it gets nothing to put one into.
  ReadOrigin origin = ReadOrigin::Of(check->context);
  origin.unsent_answer = nullptr;
  origin.encoded_keys = nullptr;
  const auto measure = [this, check](const store::MayGoOn& may_go_on) -> Status {
    check->measured_at = ledger_.last_release();
    store::PrefixChanges* const growth = &check->growth.emplace(ledger_.NoGrowth());
    store::PrefixChanges* const gross = &check->gross.emplace(*growth);
    if (check->context.session.present()) {
      RAFTKV_ASSIGN_OR_RETURN(const bool is_repeated, store_->IsRepeated(check->context.session));
      if (is_repeated) return Status::Ok();
    }
    return store_->ReadView(may_go_on, [&](store::MvccView* view, const store::ReadBounds& bounds) {
      return check->measure(view, bounds, growth, gross);
    });
  };
  lanes_->Run(origin, /*is_large=*/false, measure, [this, check](const Status& status) {
    if (!status.ok()) return check->then(status);
    Decide(check);
  });
}

void QuotaGuard::Decide(const std::shared_ptr<Check>& check) {
  const Clock::time_point now = Clock::now();
  QuotaLedger::Decision decision =
      ledger_.Decide(*check->growth, *check->gross, check->measured_at, check->has_caught_up, now);
  switch (decision.verdict) {
    case QuotaVerdict::kAdmit:
      return check->then(std::move(decision.claim));
    case QuotaVerdict::kWait:
      CountSoon();
      if (now - check->began > kQuotaWaitMax ||
          !held_.Hold(kPauseForQuotaRoom, check->request_bytes, [this, check] { Look(check); }))
        check->then(ErrTooManyRequests());
      return;
    case QuotaVerdict::kRefuse:
      if (check->has_caught_up) return check->then(std::move(decision.refusal));
      if (!held_.Hold(kPauseBeforeQuotaRefusal, check->request_bytes,
                      [this, check] { CatchUpAndLook(check); }))
        CatchUpAndLook(check);
      return;
  }
}

void QuotaGuard::CatchUpAndLook(const std::shared_ptr<Check>& check) {
  EnterPhase(check->context.trace, Phase::kReadIndex);
  const auto look_again = [this, check](Status status) {
    if (!status.ok()) return check->then(std::move(status));
    check->has_caught_up = true;
    Look(check);
  };
  path_->Barrier(ReadNeeds::kEverything, look_again, /*timeout=*/{}, check->context.holder());
}

void QuotaGuard::CountSoon() {
  if (Clock::now() < next_count_.load() || store_->prefix_counts()->Uncounted().empty()) return;
  if (!is_counting_.exchange(true)) counter_.Post([this] { CountAll(); });
}

void QuotaGuard::CountAll() {
  for (const std::string& prefix : store_->prefix_counts()->Uncounted()) {
    if (is_stopping_) break;
    const Status status =
        store_->CountPrefix(prefix, [this](const store::ScanWork&) { return !is_stopping_; });
    if (status.ok() || is_stopping_) continue;
    LogError("can't count the keys for the quota on prefix \"{}\": {}", store::Printable(prefix),
             status.message());
    next_count_ = Clock::now() + kPauseAfterFailedCount;
  }
  is_counting_ = false;
}

void QuotaGuard::Step() {
  if (store_->rules_stamp() != 0) CountSoon();
  const bool is_replaying = path_->IsStartingFor({});
  for (const QuotaLedger::News& news : ledger_.Step(Clock::now())) {
    if (is_replaying && !news.is_warning) continue;
    LogEvent(EventKind::kStorage, news.is_warning ? LogLevel::kWarning : LogLevel::kInfo, "{}",
             news.text);
  }
}

void QuotaGuard::Report(std::function<void(std::vector<raftkvpb::QuotaUse>)> then,
                        Clock::duration patience) {
  CountSoon();
  if (patience > Clock::duration::zero() && is_counting_ &&
      held_.Hold(kPauseForQuotaRoom, 0,
                 [this, then, patience] { Report(then, patience - kPauseForQuotaRoom); })) {
    return;
  }
  then(Report());
}

void QuotaGuard::Stop() {
  is_stopping_ = true;
  held_.Stop();
  counter_.Stop();
}

}  // namespace raftkv::server
