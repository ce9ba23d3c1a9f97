// Writes and reads as a client of one site, and judges what it sees while logs may fork.
#pragma once

#include <map>
#include <set>
#include <string>
#include "sim/cluster.h"

namespace raftkv::sim {

// Each write makes a new key. The functions, and the client, throw Violation.
class ForkJudge {
 public:
  using Keys = std::set<std::string>;

  // Says what every write that is acknowledged from now on must build on.
  struct Floor {
    int64_t revision = 0;
    Keys keys;
  };

  ForkJudge(World* world, Hosts hosts) : world_(world), hosts_(std::move(hosts)) { KeepWriting(); }

  void SetWriting(bool is_writing) { is_writing_ = is_writing; }
  void Require(Floor floor) { floor_ = std::move(floor); }
  // Returns the last key that was acknowledged.
  const std::string& last_key() const { return last_key_; }

  static Keys KeysOf(Host* host);
  // `what` describes the keys in the message.
  static void CheckHas(Host* host, const Keys& keys, const char* what);

 private:
  void KeepWriting();
  void Put(Host* host);
  void ReadAtOthers(const Host& writer, const std::string& key);

  World* const world_;
  const Hosts hosts_;
  bool is_writing_ = true;
  Floor floor_;
  std::string last_key_;
};

}  // namespace raftkv::sim
