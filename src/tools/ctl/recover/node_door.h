// Talks to a node through the files in its data directory (start/desk.h).
#pragma once

#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "start/carry_out.h"
#include "tools/support/progress.h"

namespace raftkv::tools::ctl {

// Leaves a request for a node that does not run.
Status LeaveRequest(const std::string& data_dir, raftkvpb::RecoverRequest request);

class NodeDoor final : public start::Door {
 public:
  // Reports and progress are printed to `prose`.
  NodeDoor(std::string data_dir, std::ostream* prose)
      : data_dir_(std::move(data_dir)), prose_(prose) {}

  raftkvpb::RecoverResponse Ask(raftkvpb::RecoverRequest request) override;
  void Pause(int64_t ms) override;
  int64_t SteadyMs() override;
  void OnStepDone(const raftkvpb::RecoverRequest& step, const std::string& report) override;
  void OnProgress(const raftkvpb::Situation& situation) override;

  const std::vector<std::string>& reports() const { return reports_; }

 private:
  std::optional<raftkvpb::RecoverResponse> AwaitResponse(uint64_t id);

  const std::string data_dir_;
  std::ostream* const prose_;
  std::vector<std::string> reports_;
  std::string last_progress_;
  std::string last_summary_;
};

}  // namespace raftkv::tools::ctl
