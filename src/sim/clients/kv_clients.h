// Simulates the clients that read and write keys, and reports their results to the checker.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/rng.h"
#include "sim/clients/requests.h"
#include "sim/host/hosts.h"
#include "sim/judges/checker.h"

namespace raftkv::sim {

class KvClients {
 public:
  // The arguments must outlive the clients.
  KvClients(World* world, const Hosts& hosts, Requests* requests, Checker* checker)
      : world_(world),
        plan_(world->plan()),
        hosts_(hosts),
        rng_(&world->rng),
        requests_(requests),
        checker_(checker) {}

  void Start();
  // Lets the clients finish their operations, but begin no more.
  void Stop() { stopped_ = true; }
  // Returns whether any client is in the middle of an operation.
  bool AreBusy() const;

 private:
  struct Client {
    // Lists a client's operations. kSwap is a transaction that puts the key if it has the expected
    // value, and reads it otherwise. kPutTwo and kClear change several keys in one revision: kPutTwo
    // puts the key and another one, and kClear deletes all keys from the key on.
    enum class Kind { kPut, kPutTwo, kDelete, kClear, kSwap, kGet };

    size_t number = 0;
    bool only_reads = false;
    bool with_session = false;
    uint64_t session = 0;  // replaced by a new one when the old one is lost
    uint64_t sequence = 0;
    Host* target = nullptr;

    // The current operation.
    bool busy = false;
    bool Deletes() const { return kind == Kind::kDelete || kind == Kind::kClear; }
    Kind kind = Kind::kPut;
    std::string key;
    std::string value;
    std::string expected;  // for kSwap
    int64_t floor = 0;
    uint64_t request = 0;
    uint64_t tries = 0;
    uint64_t proposals = 0;  // attempts that may have reached a log
  };

  void NextOperation(Client* client);
  void Compact();
  void SendOperation(Client* client);
  void TakeOperation(Host* host, Client* client, uint64_t request);
  void TakeAnswer(Client* client, const Answer& answer);
  void EndOperation(Client* client);
  // Returns whether the client can repeat its operation without the risk that it is applied twice.
  bool MayRetry(const Client& client) const;

  World* const world_;
  const Plan& plan_;
  const Hosts& hosts_;
  Rng* const rng_;
  Requests* const requests_;
  Checker* const checker_;
  std::vector<std::unique_ptr<Client>> clients_;
  bool stopped_ = false;
  int64_t answered_revision_ = 0;                    // the highest one that a client has seen
  std::map<std::string, std::string> known_values_;  // the last value of each key that clients saw
};

}  // namespace raftkv::sim
