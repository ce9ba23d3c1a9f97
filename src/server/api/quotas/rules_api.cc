#include "server/api/quotas/rules_api.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/events/events.h"
#include "common/formats/terminal.h"
#include "common/net/canonical_host.h"
#include "server/admission/client_rates.h"

namespace raftkv::server {

void RulesApi::Change(raftkvpb::RuleChange change, const RequestContext& context,
                      Done<raftkvpb::RuleChangeResponse> done) {
  const raftkvpb::ClientLimit& limit = change.rule().client_limit();
  if (change.remove() || limit.kind() != raftkvpb::ClientLimit::USER || limit.name().empty())
    return Propose(std::move(change), context, std::move(done));
  // A limit on a misspelt name would limit nobody. The user may just have been added at another member.
  const auto check = [this, change, context, done = std::move(done)](Status caught_up) {
    if (!caught_up.ok()) return done(std::move(caught_up), {});
    const std::string& name = change.rule().client_limit().name();
    if (store_->auth()->FindUser(name) != nullptr) return Propose(change, context, done);
    done({Code::kFailedPrecondition, "raftkv: there is no user " + EscapeControls(name) +
                                         "; 'raftkvctl user list' shows the names"},
         {});
  };
  path_->Barrier(ReadNeeds::kSettings, check);
}

// No alarm forbids this: a quota is most needed when the disk is full.
void RulesApi::Propose(raftkvpb::RuleChange change, const RequestContext& context,
                       Done<raftkvpb::RuleChangeResponse> done) {
  change.DiscardUnknownFields();
  std::string event;  // Quotas get theirs from each member's ledger.
  if (change.rule().has_client_limit()) {
    raftkvpb::ClientLimit* const limit = change.mutable_rule()->mutable_client_limit();
    if (limit->kind() == raftkvpb::ClientLimit::ADDRESS) {
      const std::optional<std::string> host = CanonicalHost(limit->name());
      if (!host)
        return done(InvalidArgument("raftkv: a limit needs an IP address without a port"), {});
      limit->set_name(*host);
    }
    const std::string client = DescribeClient(limit->kind(), limit->name());
    event = change.remove() ? "the limit on " + client + " was removed"
                            : client + " was limited to " + DescribeRates(*limit);
  }
  path_->Submit<etcdserverpb::CompactionResponse>(
      store::CommandType::kRule, change, context,
      [event, done = std::move(done)](Status status, etcdserverpb::CompactionResponse&& applied) {
        if (status.ok() && !event.empty())
          LogEvent(EventKind::kNetwork, LogLevel::kInfo, "{}", event);
        raftkvpb::RuleChangeResponse response;
        *response.mutable_header() = applied.header();
        done(std::move(status), std::move(response));
      });
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): all methods have this form
void RulesApi::Quotas(raftkvpb::QuotasRequest request, const RequestContext& /*context*/,
                      Done<raftkvpb::QuotasResponse> done) {
  const auto respond = [this, done](std::vector<raftkvpb::QuotaUse> quotas) {
    raftkvpb::QuotasResponse response;
    path_->FillCurrentHeader(response.mutable_header());
    for (raftkvpb::QuotaUse& quota : quotas) *response.add_quotas() = std::move(quota);
    done(Status::Ok(), std::move(response));
  };
  if (request.serializable()) return respond(quotas_->Report());
  path_->Barrier(ReadNeeds::kEverything, [this, respond, done = std::move(done)](Status status) {
    if (!status.ok()) return done(std::move(status), {});
    // Most counts take a moment, so the use of a quota that was just set is worth waiting for.
    quotas_->Report(respond, std::chrono::milliseconds(500));
  });
}

}  // namespace raftkv::server
