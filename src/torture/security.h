// Runs nodes and clients with TLS and authentication (--secure), and changes users meanwhile.
//
// The load runs as an ordinary user, who may use the tested keys and nothing else. Clients identify
// themselves by certificates.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "common/rng.h"
#include "common/status.h"
#include "tools/client/client.h"
#include "torture/clients/crew.h"

namespace raftkv::torture {

enum class As { kUser, kRoot };

// The time after which the load gives up connecting to a node. It is short because nodes are often
// down.
inline constexpr std::chrono::milliseconds kDialTimeout{500};

// Returns a client that runs as `who`. Thread-safe.
tools::ctl::Client MakeClient(As who, std::vector<std::string> endpoints,
                              std::chrono::milliseconds dial_timeout = std::chrono::seconds(2),
                              std::chrono::milliseconds command_timeout = std::chrono::seconds(5));

class Security {
 public:
  // Makes certificates in `directory`. From now on, clients of this program use them.
  static StatusOr<std::unique_ptr<Security>> Make(const std::string& directory);

  // Returns the flags that make a node use the certificates.
  std::vector<std::string> NodeFlags() const;

  // Adds the user of the load, who may use the keys with `prefix`, and turns authentication on.
  // Then starts a thread that changes users, roles and passwords, but never takes away what the
  // load needs.
  Status Start(const std::vector<std::string>& endpoints, const std::string& prefix, uint64_t seed);
  void Stop() { crew_.Stop(); }
  // Returns how many changes were made.
  int changes() const { return changes_; }

 private:
  explicit Security(std::string directory) : directory_(std::move(directory)) {}

  void Run(std::vector<std::string> endpoints, Rng rng);

  const std::string directory_;
  std::atomic<int> changes_{0};
  Crew crew_;
};

// Returns whether an error means that a user was refused. This must never happen to the load.
bool IsRefusal(const std::string& error);

}  // namespace raftkv::torture
