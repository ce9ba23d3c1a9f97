#include "server/api/quotas/quota_guard.h"

#include <algorithm>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "common/events/events.h"
#include "store/quotas/growth.h"

namespace raftkv::server {
namespace {

// etcd's clients don't back off, so a flood would come back at once. This stays below the time from
// which a request counts as slow.
constexpr std::chrono::milliseconds kPauseBeforeQuotaRefusal{50};
constexpr std::chrono::milliseconds kPauseForQuotaRoom{10};
constexpr std::chrono::milliseconds kPauseForEarlierWrites{1};
constexpr std::chrono::seconds kQuotaWaitMax{5};
constexpr std::chrono::minutes kPauseAfterFailedCount{1};

}  // namespace

// A write that has to be measured. Only one step at a time works on it.
struct QuotaGuard::Check : std::enable_shared_from_this<Check> {
  virtual ~Check() = default;

  virtual void AddMostGrowth(store::PrefixChanges* changes) const = 0;
  virtual Status AddGrowth(store::MvccView* view, const store::ReadBounds& bounds,
                           store::PrefixChanges* changes) const = 0;
  virtual void Propose(QuotaClaim claim) = 0;
  virtual void Fail(Status status) = 0;

  store::CommandType type = store::CommandType::kPut;
  size_t request_bytes = 0;
  RequestContext context;
  Clock::time_point began = Clock::now();
  // This is earlier if the write has waited for others of its connection.
  Clock::time_point arrived = began;
  // These describe the last look.
  bool is_judged_by_replicas = false;
  bool lacked_count = false;
  bool had_caught_up = false;
  bool missed_earlier_writes = false;  // of its connection
  std::optional<store::PrefixChanges> growth;
  std::optional<store::PrefixChanges> most;
};

template <typename Response, typename Request>
struct QuotaGuard::CheckOf final : Check {
  void AddMostGrowth(store::PrefixChanges* changes) const override {
    store::AddMostGrowth(request, changes);
  }
  Status AddGrowth(store::MvccView* view, const store::ReadBounds& bounds,
                   store::PrefixChanges* changes) const override {
    if constexpr (std::is_same_v<Request, etcdserverpb::TxnRequest>) {
      // Another branch may come true before it is applied.
      if (!is_judged_by_replicas) return store::AddGrowthOfAllPuts(view, bounds, request, changes);
    }
    return store::AddGrowth(view, bounds, request, changes);
  }
  void Propose(QuotaClaim claim) override {
    guard->Propose(type, request, context, std::move(claim), std::move(done));
  }
  void Fail(Status status) override { done(std::move(status), {}); }

  QuotaGuard* guard = nullptr;
  Request request;
  Done<Response> done;
};

QuotaGuard::QuotaGuard(RequestPath* path, const store::KvStore* store, ReadLanes* lanes)
    : path_(path), store_(store), lanes_(lanes), ledger_(path->admission()->quotas()) {}

template <typename Response, typename Request>
void QuotaGuard::Propose(store::CommandType type, const Request& request,
                         const RequestContext& context, QuotaClaim claim, Done<Response> done) {
  std::vector<store::CountedQuota> counted = std::exchange(claim.counted, {});
  if (!has_exact_quotas()) counted.clear();
  if (!claim.rooms.empty()) {
    done = [this, held = std::move(claim), holder = context.holder(), finish = std::move(done)](
               Status status, Response&& response) {
      ledger_.Release(held, status, holder, Clock::now());
      finish(std::move(status), std::move(response));
    };
  }
  path_->Submit(type, request, context, std::move(done), counted);
}

template <typename Response, typename Request>
void QuotaGuard::Submit(store::CommandType type, const Request& request,
                        const RequestContext& context, Done<Response> done) {
  if (store_->rules_stamp() == 0) return path_->Submit(type, request, context, std::move(done));
  store::PrefixChanges most = ledger_.NoGrowth();
  store::AddMostGrowth(request, &most);
  QuotaLedger::Decision decision =
      ledger_.Decide(most, most, context.holder(), /*is_final=*/false, Clock::now());
  if (decision.verdict == QuotaVerdict::kAdmit)
    return Propose(type, request, context, std::move(decision.claim), std::move(done));
  if (Status status = path_->CheckVoting(); !status.ok()) return done(std::move(status), {});
  const auto check = std::make_shared<CheckOf<Response, Request>>();
  check->guard = this;
  check->type = type;
  check->request = request;
  check->request_bytes = request.ByteSizeLong();
  check->context = context;
  check->done = std::move(done);
  if (context.write_place != nullptr)
    check->arrived = context.write_place->waiting_since().value_or(check->began);
  Look(check);
}

template void QuotaGuard::Submit(store::CommandType, const etcdserverpb::PutRequest&,
                                 const RequestContext&, Done<Large<etcdserverpb::PutResponse>>);
template void QuotaGuard::Submit(store::CommandType, const etcdserverpb::TxnRequest&,
                                 const RequestContext&, Done<Large<etcdserverpb::TxnResponse>>);

void QuotaGuard::Look(const std::shared_ptr<Check>& check) {
  const WritePlace* const place = check->context.write_place.get();
  check->missed_earlier_writes = place != nullptr && place->follows_unfinished();
  check->had_caught_up = check->arrived <= caught_up_to_.load();
  const auto measure = [this, check](const store::MayGoOn& may_go_on) -> Status {
    store::PrefixChanges* const growth = &check->growth.emplace(ledger_.NoGrowth());
    store::PrefixChanges* const most = &check->most.emplace(*growth);
    check->AddMostGrowth(most);  // for a retry too, whose session may expire on its way
    const bool is_exact = has_exact_quotas();
    check->lacked_count =
        is_exact && check->type == store::CommandType::kTxn && !ledger_.AreCounted(*most);
    check->is_judged_by_replicas = is_exact && !check->lacked_count;
    RAFTKV_ASSIGN_OR_RETURN(const bool is_retry, path_->IsRetry(check->context));
    if (is_retry) return Status::Ok();
    return store_->ReadView(may_go_on, [&](store::MvccView* view, const store::ReadBounds& bounds) {
      return check->AddGrowth(view, bounds, growth);
    });
  };
  lanes_->Run(ReadOrigin::Of(check->context), /*is_large=*/false, measure,
              [this, check](const Status& status) {
                if (!status.ok()) return check->Fail(status);
                Decide(check);
              });
}

void QuotaGuard::Decide(const std::shared_ptr<Check>& check) {
  const bool is_final =
      check->had_caught_up && !check->missed_earlier_writes && !check->lacked_count;
  QuotaLedger::Decision decision =
      ledger_.Decide(*check->growth, *check->most, check->context.holder(), is_final, Clock::now());
  // Once the count is there, only the branch that a transaction takes is measured, which may add less.
  if (check->lacked_count && decision.verdict == QuotaVerdict::kRefuse)
    decision.verdict = QuotaVerdict::kWait;
  switch (decision.verdict) {
    case QuotaVerdict::kAdmit:
      return check->Propose(std::move(decision.claim));
    case QuotaVerdict::kWait:
      CountSoon();
      return LookAgain(check, kPauseForQuotaRoom);
    case QuotaVerdict::kRefuse:
      if (is_final) return Refuse(check, decision.refusal);
      return check->had_caught_up ? LookAgain(check, kPauseForEarlierWrites)
                                  : CatchUpAndLook(check);
  }
}

bool QuotaGuard::Hold(const Check& check, Clock::duration pause, std::function<void()> resume) {
  std::shared_ptr<void> permit = path_->admission()->HoldForQuota(check.request_bytes);
  return permit != nullptr && held_.Hold(pause, [permit, then = std::move(resume)] { then(); });
}

void QuotaGuard::LookAgain(const std::shared_ptr<Check>& check, Clock::duration pause) {
  if (Clock::now() - check->began > kQuotaWaitMax ||
      !Hold(*check, pause, [this, check] { Look(check); }))
    check->Fail(ledger_.GiveUp(check->context.holder()));
}

void QuotaGuard::CatchUpAndLook(const std::shared_ptr<Check>& check) {
  EnterPhase(check->context.trace, Phase::kReadIndex);
  const auto look_again = [this, check, asked = Clock::now()](Status status) {
    if (!status.ok()) return check->Fail(std::move(status));
    // Writes that arrived before `asked` now need no barrier of their own. A race only costs them one.
    caught_up_to_ = std::max(caught_up_to_.load(), asked);
    Look(check);
  };
  path_->Barrier(ReadNeeds::kEverything, look_again, /*timeout=*/{}, check->context.holder());
}

void QuotaGuard::Refuse(const std::shared_ptr<Check>& check, const Status& refusal) {
  // Only the error is delayed, and not the connection's other writes.
  check->context.EndWrite();
  const auto fail = [check, refusal] { check->Fail(refusal); };
  const Clock::duration pause = check->arrived + kPauseBeforeQuotaRefusal - Clock::now();
  if (!Hold(*check, pause, fail)) fail();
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
      held_.Hold(kPauseForQuotaRoom,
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
