// Runs a member's start::Supervisor on a thread, and reports what it finds.
#pragma once

#include <functional>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "monitor.pb.h"
#include "server/metrics/metrics.h"
#include "server/node/member.h"
#include "server/node/security.h"
#include "server/peer/recovery_calls.h"
#include "start/supervisor.h"

namespace raftkv::server {

class NodeApi;

// One thread starts and stops it.
class RecoveryWatch final : private start::RunningMember {
 public:
  // Must not block.
  using Restart = std::function<void(const std::string& reason)>;

  // All arguments must outlive this object.
  RecoveryWatch(const ServerOptions& options, const start::Started& started, Member* member,
                const NodeCertificates& certificates, Metrics* metrics, Restart restart);
  ~RecoveryWatch() override;

  // Call it before the member takes calls. `api` must outlive the thread.
  void Guard(NodeApi* api);
  void Start();
  void Stop();

  // These three are thread-safe.
  start::Supervisor& supervisor() { return supervisor_; }
  peer::v1::StandingResponse Answer(const peer::v1::StandingRequest& request);
  void AddToReport(raftkvpb::ReportResponse* report) const;

 private:
  start::MemberView View() const override;
  bool ConfirmMajority() override;
  void TransferLeadership(NodeId to) override;
  void SetHold(raft::Hold hold, Index needed) override {
    member_->raft_loop().SetHold(hold, needed);
  }
  void Withhold(start::Wait reason) override;
  Status Admit(const start::Urls& peer_urls, NodeId old, NodeId fresh) override;
  // Waits for what `begin` reports, unless the node stops.
  Status Await(const std::function<void(std::function<void(const Status&)>)>& begin) const;

  Member* const member_;
  const std::string data_dir_;
  const Restart restart_;
  NodeApi* api_ = nullptr;
  std::stop_source stop_;
  RecoveryCalls calls_;
  start::Supervisor supervisor_;
  bool has_started_ = false;
  mutable std::mutex mutex_;
  std::vector<start::AsideFolder> set_aside_;
  std::thread thread_;
};

}  // namespace raftkv::server
