#include "tools/ctl/recover/node_door.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <thread>

#include "common/formats/moment.h"
#include "common/formats/terminal.h"
#include "common/random_id.h"
#include "datadir/file_names.h"
#include "datadir/request_files.h"
#include "start/desk.h"
#include "tools/ctl/recover/local_node.h"

namespace raftkv::tools::ctl {
namespace {

using raftkvpb::RecoverRequest;
using raftkvpb::RecoverResponse;

// The node asks the other members, and may start again in between.
constexpr int64_t kResponsePatienceMs = 60'000;
// The node releases the directory's lock for a moment when it restarts.
constexpr int64_t kRestartPatienceMs = 10'000;

// Keeps two commands from using the files at once. The node may run as another user, and must be able to
// read what is written meanwhile.
class Turn {
 public:
  explicit Turn(const std::string& data_dir)
      : directory_(open(data_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)), mask_(umask(022)) {
    if (directory_ >= 0) flock(directory_, LOCK_EX);
  }
  ~Turn() {
    umask(mask_);
    if (directory_ >= 0) close(directory_);
  }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

 private:
  const int directory_;
  const mode_t mask_;
};

}  // namespace

Status LeaveRequest(const std::string& data_dir, RecoverRequest request) {
  request.set_id(RandomId());
  const Turn turn(data_dir);
  return datadir::AddRequest(data_dir, request);
}

RecoverResponse NodeDoor::Ask(RecoverRequest request) {
  const Turn turn(data_dir_);
  request.set_id(RandomId());
  request.set_expires_ms(NowMs() + kResponsePatienceMs);
  if (const Status added = datadir::AddRequest(data_dir_, request); !added.ok())
    return start::ResponseOf(Status(Code::kIoError, added.message()));
  if (std::optional<RecoverResponse> response = AwaitResponse(request.id()))
    return *std::move(response);
  const std::string what = IsInUse(data_dir_) ? "the node has not responded" : "the node has ended";
  // A request that the node has not taken must not be carried out later.
  const StatusOr<bool> is_withdrawn = datadir::RemoveRequest(data_dir_, request.id());
  if ((is_withdrawn.ok() && *is_withdrawn && request.node().empty()) ||
      request.kind() == RecoverRequest::SURVEY) {
    return start::ResponseOf(
        Status(Code::kDeadlineExceeded,
               what + ", and nothing was changed. See its log, and run the command again"));
  }
  return start::ResponseOf(
      Status(Code::kOutcomeUnknown,
             "outcome unknown: " + what +
                 ", and may have passed the request on. See the members' logs, start "
                 "any that has ended, and run raftkvctl recover"));
}

std::optional<RecoverResponse> NodeDoor::AwaitResponse(uint64_t id) {
  Progress progress("waiting for the node of " + data_dir_);
  int64_t heard_ms = SteadyMs();
  int64_t seen_ms = heard_ms;
  while (SteadyMs() - heard_ms < kResponsePatienceMs && SteadyMs() - seen_ms < kRestartPatienceMs) {
    // The node rewrites the file of requests last, so no other may be added before that.
    const bool is_taken =
        !std::ranges::contains(datadir::ReadRequests(data_dir_), id, &RecoverRequest::id);
    std::optional<RecoverResponse> response = datadir::ReadResponse(data_dir_);
    if (response && response->is_progress() && response->text() != last_progress_) {
      last_progress_ = response->text();
      progress.Renamer()(last_progress_);
      heard_ms = SteadyMs();
    }
    if (response && response->id() == id && is_taken) {
      (void)datadir::RemoveSmallFile(data_dir_, datadir::kResponseFile);
      return response;
    }
    if (IsInUse(data_dir_)) seen_ms = SteadyMs();
    Pause(20);
  }
  return std::nullopt;
}

void NodeDoor::Pause(int64_t ms) { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }

int64_t NodeDoor::SteadyMs() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

void NodeDoor::OnStepDone(const RecoverRequest& /*step*/, const std::string& report) {
  if (report.empty()) return;
  reports_.push_back(report);
  *prose_ << report << std::flush;
}

void NodeDoor::OnProgress(const raftkvpb::Situation& situation) {
  if (!situation.is_busy() ||
      std::exchange(last_summary_, situation.summary()) == situation.summary())
    return;
  *prose_ << EscapeControls(situation.summary()) << "\n" << std::flush;
}

}  // namespace raftkv::tools::ctl
