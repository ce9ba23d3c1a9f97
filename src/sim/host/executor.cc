#include "sim/host/executor.h"

#include <deque>
#include <utility>

#include "sim/host/host.h"
#include "sim/machine/coroutine.h"

namespace raftkv::sim {

class SimExecutor::SimLane final : public server::Lane {
 public:
  explicit SimLane(SimExecutor* owner) : owner_(owner) { owner->lanes_.push_back(this); }
  ~SimLane() override { owner_->lanes_.remove(this); }

  void Post(std::function<void()> work) override {
    queue_.push_back(std::move(work));
    if (queue_.size() == 1) BeginLater();
  }

  void Repeat(std::chrono::milliseconds pause, std::function<void()> step,
              std::function<bool()> is_urgent) override {
    step_ = std::move(step);
    is_due_ = std::move(is_urgent);
    pause_us_ = static_cast<uint64_t>(pause.count()) * kMillisecond;
    ResumeAfter(0);
  }

  void Stop() override {}  // A simulated process ends only by Kill.

  void Wait(const std::function<bool()>& is_done, uint64_t timeout_us) {
    is_due_ = is_done;
    ResumeAfter(timeout_us);
    thread_->Pause();
    is_due_ = nullptr;
    if (owner_->is_killed_) throw Killed();
  }

  void ResumeIfDue() {
    if (is_due_ && is_due_()) ResumeAfter(0);
  }

  void Kill() {
    if (thread_ && !thread_->has_ended()) thread_->Resume();
    queue_.clear();
  }

 private:
  struct Killed {};

  // By the time that work begins, what it was planned for may have changed.
  void BeginLater() {
    Rng& rng = owner_->world_->rng;
    ResumeAfter(rng.Below((rng.Percent(20) ? 200 : 2) * kMillisecond));
  }

  void ResumeAfter(uint64_t delay_us) {
    owner_->host_->Later(delay_us, [this, resumes = resumes_] {
      if (resumes == resumes_) Resume();
    });
  }

  void Resume() {
    ++resumes_;
    World* const world = owner_->world_;
    if (step_) {
      step_();
      return ResumeAfter(world->rng.Between(pause_us_, pause_us_ * world->plan().job_slowness));
    }
    if (!thread_)
      thread_ = std::make_unique<Coroutine>(owner_->host_->node.env(), [this] { RunFirst(); });
    owner_->current_ = this;
    thread_->Resume();
    owner_->current_ = nullptr;
    if (!thread_->has_ended()) return;
    thread_.reset();
    queue_.pop_front();
    if (!queue_.empty()) BeginLater();
  }

  void RunFirst() {
    try {
      queue_.front()();
    } catch (const Killed&) {
      return;
    }
  }

  SimExecutor* const owner_;
  std::deque<std::function<void()>> queue_;  // the first one runs
  std::unique_ptr<Coroutine> thread_;
  std::function<void()> step_;
  uint64_t pause_us_ = 0;
  std::function<bool()> is_due_;
  uint64_t resumes_ = 0;  // so that the timeout of one wait does not end the next
};

SimExecutor::SimExecutor(World* world, Host* host)
    : world_(world), host_(host), background_(std::make_unique<SimLane>(this)) {}

void SimExecutor::Kill() {
  is_killed_ = true;
  for (SimLane* lane : lanes_) lane->Kill();
}

SimExecutor::Time SimExecutor::Now() const {
  return Time(std::chrono::microseconds(host_->node.clock().steady));
}

int64_t SimExecutor::WallMs() const {
  return static_cast<int64_t>(host_->node.clock().micros / kMillisecond);
}

std::unique_ptr<server::Lane> SimExecutor::NewLane(const char* /*name*/) {
  return std::make_unique<SimLane>(this);
}

void SimExecutor::RunSoon(std::function<void()> work) {
  host_->Later(world_->Latency(), std::move(work));
}

bool SimExecutor::WaitUntil(const std::function<bool()>& is_done, Time::duration timeout) {
  if (current_ == nullptr) throw Crashed("a job waits on a thread that must not wait");
  const auto timeout_us = std::chrono::ceil<std::chrono::microseconds>(timeout).count();
  if (!is_done() && timeout_us > 0) current_->Wait(is_done, static_cast<uint64_t>(timeout_us));
  return is_done();
}

// The caller may hold a lock that the conditions take, so they are tested later.
void SimExecutor::Notify() {
  if (std::exchange(is_notified_, true)) return;
  host_->Later(0, [this] {
    is_notified_ = false;
    for (SimLane* lane : lanes_) lane->ResumeIfDue();
  });
}

}  // namespace raftkv::sim
