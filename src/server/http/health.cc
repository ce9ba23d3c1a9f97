#include "server/http/health.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

namespace raftkv::server {
namespace {

// A health check, with etcd's name for it.
struct HealthCheck {
  std::string name;
  std::function<Status()> run;  // may block
};

Status AwaitReady(NodeApi* api) {
  MaintenanceApi& node = api->maintenance();
  if (const Health health = node.health(); health.is_stuck()) return ErrorFor(health);
  auto promise = std::make_shared<std::promise<Status>>();
  std::future<Status> answer = promise->get_future();
  node.Ready([promise](Status status) { promise->set_value(std::move(status)); });
  // The event loop keeps the timeout, and it may hang too.
  while (answer.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready) {
    if (const Health health = node.health(); health.is_stuck()) return ErrorFor(health);
  }
  const Status status = answer.get();
  const Health health = node.health();
  return !status.ok() && health.blames_disk() ? ErrorFor(health) : status;
}

// /health lets a slow member pass, because older manifests restart a member that fails there.
Status CheckReadyAndNotSlow(NodeApi* api) {
  const Health health = api->maintenance().health();
  return health.is_sick() ? ErrorFor(health) : AwaitReady(api);
}

// Returns the checks that tell whether the process should be restarted.
std::vector<HealthCheck> LiveChecks(NodeApi* api) {
  return {{"serializable_read", [api] { return api->maintenance().ReadOwnState(); }}};
}

// Reads stuck behind other reads are no reason for a restart, so only readiness looks at them.
Status ReadAsClientsDo(NodeApi* api) {
  constexpr std::chrono::seconds kPatience(3);
  if (const Health health = api->maintenance().health();
      health.cause == HealthCause::kReadsHang || health.cause == HealthCause::kLoopHangs) {
    return ErrorFor(health);
  }
  RAFTKV_RETURN_IF_ERROR(api->CheckReads(kPatience));
  return api->maintenance().ReadOwnState();
}

// Returns the checks that tell whether this node can serve clients.
std::vector<HealthCheck> ReadyChecks(NodeApi* api) {
  return {{"data_corruption", [api] { return api->path().CheckReadable(); }},
          {"serializable_read", [api] { return ReadAsClientsDo(api); }},
          {"linearizable_read", [api] { return CheckReadyAndNotSlow(api); }},
          {"non_learner", [api] {
             if (api->maintenance().Votes()) return Status::Ok();
             return Status(Code::kUnavailable,
                           api->maintenance().ServesClients()
                               ? "this member is a standby, which has no vote"
                               : "this member is a learner, which serves no clients");
           }}};
}

bool IsExcluded(const httplib::Request& request, const std::string& name) {
  const auto [begin, end] = request.params.equal_range("exclude");
  return std::any_of(begin, end, [&name](const auto& each) { return each.second == name; });
}

void AnswerChecks(const std::vector<HealthCheck>& checks, const httplib::Request& request,
                  httplib::Response& response) {
  std::string lines;
  bool is_well = true;
  for (const HealthCheck& check : checks) {
    if (IsExcluded(request, check.name)) continue;
    const Status status = check.run();
    lines += status.ok() ? "[+]" + check.name + " ok\n"
                         : "[-]" + check.name + " failed: " + status.message() + "\n";
    if (!status.ok()) is_well = false;
  }
  if (!is_well) response.status = 503;
  const bool tells_all = !is_well || request.has_param("verbose");
  response.set_content((tells_all ? lines : "") + (is_well ? "ok\n" : ""), "text/plain");
}

// Adds a route for all checks at `path`, and one for each check below it.
void AddCheckRoutes(httplib::Server* server, const std::string& path,
                    const std::vector<HealthCheck>& checks) {
  const auto add = [=](const std::string& at, const std::vector<HealthCheck>& some) {
    server->Get(at, [=](const httplib::Request& request, httplib::Response& response) {
      AnswerChecks(some, request, response);
    });
  };
  add(path, checks);
  for (const HealthCheck& check : checks) add(path + "/" + check.name, {check});
}

// Returns the reason that etcd's /health gives, or "" if the node is healthy.
std::string WhyUnhealthy(const httplib::Request& request, NodeApi* api) {
  if (const Status served = api->path().CheckNotWithheld(); !served.ok()) return served.message();
  if (!api->path().CheckWritable().ok() && !IsExcluded(request, "CORRUPT")) return "ALARM CORRUPT";
  if (api->path().lacks_space() && !IsExcluded(request, "NOSPACE")) return "ALARM NOSPACE";
  if (request.get_param_value("serializable") == "true") return "";
  const Status ready = AwaitReady(api);
  if (ready.ok()) return "";
  const Health health = api->maintenance().health();
  if (api->maintenance().has_leader()) {
    if (health != Health()) return ErrorFor(health).message();
    if (api->maintenance().is_behind()) return ErrCatchingUp().message();
  }
  return "RAFT NO LEADER";
}

bool IsOrIsBelow(std::string_view path, std::string_view top) {
  return path.starts_with(top) && (path.size() == top.size() || path[top.size()] == '/');
}

}  // namespace

bool IsProbePath(std::string_view path) {
  return path == "/health" || IsOrIsBelow(path, "/livez") || IsOrIsBelow(path, "/readyz");
}

bool IsHealthPath(std::string_view path) { return path == "/metrics" || IsProbePath(path); }

HttpWait HealthWaitsFor(std::string_view path) {
  if (path == "/metrics") return HttpWait::kNothing;
  return IsOrIsBelow(path, "/livez") ? HttpWait::kOwnState : HttpWait::kQuorum;
}

void AddHealthRoutes(httplib::Server* server, NodeApi* api,
                     const std::function<std::string()>& metrics) {
  AddCheckRoutes(server, "/livez", LiveChecks(api));
  AddCheckRoutes(server, "/readyz", ReadyChecks(api));
  server->Get("/health", [api](const httplib::Request& request, httplib::Response& response) {
    const std::string reason = WhyUnhealthy(request, api);
    if (!reason.empty()) response.status = 503;
    const nlohmann::json body{{"health", reason.empty() ? "true" : "false"}, {"reason", reason}};
    response.set_content(body.dump() + "\n", "application/json");
  });
  server->Get("/metrics", [metrics](const httplib::Request&, httplib::Response& response) {
    response.set_content(metrics(), "text/plain; version=0.0.4");
  });
}

}  // namespace raftkv::server
