// Handles requests to stop the process, and makes sure that it stops in time.
#pragma once

#include <chrono>
#include <stop_token>

namespace raftkv::server {

// The longest time from a signal until the process has ended, whatever it was doing.
// Supervisors usually kill a process after 10 s or more; people are less patient.
inline constexpr auto kStopBound = std::chrono::milliseconds(1800);
// A node with a continuous backup may take this much longer, to ship its last writes.
inline constexpr auto kBackupStopBound = std::chrono::milliseconds(7000);

// Handles SIGTERM and SIGINT on a thread of its own, for the whole life of the process. The first
// signal requests a stop. If the process still runs after kStopBound, it is ended at once. This
// loses no acknowledged write, because each was synced before; it is as safe as kill -9.
class StopSignals {
 public:
  // Starts the thread that handles the signals. Call it before any other thread is started, so that
  // no other thread receives them. Call it only once in a process, because its thread is never
  // joined.
  StopSignals();
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;

  // Returns a token that reports a stop request.
  std::stop_token token() const { return source_.get_token(); }

  bool was_signalled() const;

  // Adds kBackupStopBound to the time limit.
  void AllowForBackup();

  // Requests a stop after which the process is to start again. kStopBound does not apply, unless a
  // signal comes too. Thread-safe; does not block.
  void StopItself();

  // Reports that the process is about to end by itself and can no longer log. The time limit still
  // applies.
  void Ending();

 private:
  std::stop_source source_;
  int descriptor_ = -1;
};

}  // namespace raftkv::server
