#include "sim/timed/processor.h"

#include <cmath>

namespace raftkv::sim {

void Processor::After(double delay_us, std::function<void()> run) {
  host_->Later(static_cast<uint64_t>(std::ceil(delay_us)), std::move(run));
}

void Processor::Give(double cost_us, std::function<void()> input) {
  inputs_.emplace_back(cost_us, std::move(input));
  if (!std::exchange(is_working_, true)) After(0, [this] { Work(); });
}

void Processor::Receive(Packet packet) {
  Give(costs_.message, [this, packet = std::move(packet)] { node_.Receive(packet); });
}

void Processor::AfterRun() {
  const uint64_t at = node_.wake_at();
  if (is_working_ || std::exchange(wake_at_, at) == at) return;
  host_->Later(host_->DelayUntil(at), [this, at] {
    if (wake_at_ != at) return;
    wake_at_ = UINT64_MAX;
    Give(0, [] {});
  });
}

// Runs one turn. What comes of it leaves at the end of the turn.
void Processor::Work() {
  constexpr size_t kInputsMax = 256;  // A real node also reads its sockets in parts.
  double cost_us = 1;
  for (size_t i = 0; i < kInputsMax && !inputs_.empty(); ++i) {
    cost_us += inputs_.front().first;
    inputs_.front().second();
    inputs_.pop_front();
  }
  const Index before = node_.core().applied();
  for (node_.Wake(); node_.HasApplyWork(); node_.Wake()) {
    node_.ApplySome();
    node_.ReportApplied();
  }
  cost_us += costs_.entry * static_cast<double>(node_.core().applied() - before);
  node_.DeleteLeftovers();
  while (node_.HasBackgroundWork()) node_.RunBackgroundWork();
  std::vector<Packet> packets = node_.TakeOutbox();
  for (const Packet& packet : packets) {
    const size_t entries = packet.append() == nullptr ? 0 : packet.append()->entries.size();
    cost_us += costs_.message + costs_.copy * static_cast<double>(entries);
  }
  After(cost_us, [this, packets = std::move(packets), answers = node_.TakeAnswers()] {
    for (const Packet& packet : packets) host_->Send(packet);
    for (const Answer& answer : answers) on_answer_(answer);
    if (!is_syncing_ && node_.HasLogWork()) Sync();
    is_working_ = !inputs_.empty();
    if (is_working_) Work();
  });
}

void Processor::Sync() {
  is_syncing_ = true;
  node_.WriteLog();
  After(costs_.sync, [this, packets = node_.TakeOutbox()] {
    for (const Packet& packet : packets) host_->Send(packet);
    Give(costs_.message * static_cast<double>(packets.size()), [this] {
      is_syncing_ = false;
      node_.Report();
    });
  });
}

}  // namespace raftkv::sim
