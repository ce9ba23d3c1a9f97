// Plays Kubernetes' control plane: loads the objects, and then writes, watches, lists and compacts.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "bench/mix/traffic.h"
#include "bench/mix/watch.h"

namespace raftkv::bench::mix {

// Writes, watches and large calls each have a thread, so that a page of a list delays no timing.
// The functions block until their work is done. The object must live until the process ends.
class ControlPlane {
 public:
  ControlPlane(const Objects* objects, const tls::CertificateFiles* certificates, Records* records,
               int event_ttl_seconds);

  // The first member gets the load and the watch on pods.
  void SetMembers(const std::vector<Url>& urls);
  // Writes every object once, and opens the watches.
  void Load();
  void SetRate(double writes_per_second);
  // Stops the traffic, and waits for its responses and events. Returns the revision reached.
  int64_t Drain();
  // Lists pods and nodes, and watches them from there until these watches have caught up.
  void RestartApiServer();
  // Drains, lists everything at every member, and finishes the ledger.
  void Verify();

  // The remaining functions are thread-safe.

  // Returns the newest revision that no watch or list still needs history before.
  int64_t CompactableRevision();
  // Returns false if nothing was compacted.
  bool Compact(int64_t revision);
  uint64_t loaded() const { return loaded_; }

 private:
  void LoadBatch(Resource resource, uint32_t first, uint32_t end);
  void OnEvent(Resource resource, const Event& event);
  // A `revision` of 0 means that of the first page.
  Digest List(Resource resource, int64_t revision, std::optional<size_t> member);
  Watch* OpenWatch(Resource resource, int64_t revision, size_t member, Watch::Handler handler);

  const Objects* const objects_;
  Records* const records_;
  Balancer writing_;
  Balancer watching_;
  Balancer bulk_;
  Traffic traffic_;
  std::deque<Watch> watches_;
  std::vector<Url> members_;
  std::atomic<uint64_t> loaded_ = 0;
  std::atomic<int64_t> held_revision_ = INT64_MAX;  // by a list
};

}  // namespace raftkv::bench::mix
