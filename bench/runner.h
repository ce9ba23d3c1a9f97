// Drives the clients of one run, and prints the results.
#pragma once

#include <cstdint>
#include <future>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "bench/channel.h"
#include "bench/client.h"
#include "bench/cpu_meter.h"
#include "bench/options.h"
#include "bench/output.h"
#include "bench/precise_timer.h"
#include "bench/result.h"
#include "bench/schedule.h"
#include "rpc/byte_stream.h"
#include "rpc/event_loop.h"
#include "tls/certificate_files.h"

namespace raftkv::bench {

// One thread drives all clients, because the load generator shares the machine with what it
// measures and must stay light.
class Runner {
 public:
  // Prepares a run. `certificates` may be null if no server's certificate needs a CA of its own.
  // Otherwise they must outlive this object.
  Runner(const BenchOptions& options, const tls::CertificateFiles* certificates);

  // Runs the load, and prints results as it goes and at the end. Call it only once.
  void Run();

  // Prints failures to stderr, and returns whether the run counts as a success.
  bool Report() const;

 private:
  using Clients = std::list<Client>;

  // These run on the loop's thread.

  // Begins or ends the run, and does whatever else is due. Returns when something will be due
  // again.
  Clock::time_point Turn();
  bool IsConnected() const;
  void Begin(Clock::time_point now);
  void End(Clock::time_point now);
  void AddClient();
  void StartDue(Clock::time_point now);
  // Makes the first idle client send a request.
  void SendNext(Clock::time_point start, Clock::time_point now);
  // Counts the answer or failure that a client got, and sends the next request if one is due.
  void Take(Clients::iterator client);
  void NoteTime(Clock::time_point now);
  bool Finished(Clock::time_point now) const;
  bool Counts(Clock::time_point start) const { return start >= count_from_; }

  const BenchOptions options_;
  const Output output_;
  const Clock::duration timeout_;
  Sources sources_;
  rpc::EventLoop loop_;
  rpc::ByteStreams streams_;
  Clients idle_;  // those that sent last come first
  Clients busy_;  // in the order in which they sent their requests
  std::vector<std::unique_ptr<Channel>> channels_;
  std::optional<PreciseTimer> timer_;  // only in an open loop
  std::optional<Schedule> schedule_;   // only in an open loop
  Clock::time_point connect_until_;
  enum class Phase { kConnecting, kRunning, kEnded } phase_ = Phase::kConnecting;
  Clock::time_point count_from_;
  Clock::time_point end_;
  Clock::time_point interval_end_;
  Clock::time_point last_sent_;
  uint64_t sent_ = 0;
  CpuMeter cpu_;
  bool cpu_begun_ = false;
  Result total_;
  Result interval_;
  double drain_seconds_ = 0;
  std::promise<void> ended_;
};

}  // namespace raftkv::bench
