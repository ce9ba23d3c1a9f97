// Simulates the clients that hold leases, and checks that no lease ends before its time.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/rng.h"
#include "sim/clients/requests.h"
#include "sim/host/hosts.h"

namespace raftkv::sim {

class LeaseClients {
 public:
  // The arguments must outlive the clients.
  LeaseClients(World* world, const Hosts& hosts, Requests* requests)
      : world_(world),
        plan_(world->plan()),
        hosts_(hosts),
        requests_(requests),
        rng_(world->rng.Next()) {}

  void Start();
  // From then on, the clients let their leases expire, and ask for no new ones.
  void Stop() { stopped_ = true; }
  // Takes the leases whose end has just been applied for the first time, on any node. Throws
  // Violation if one of them was promised to live longer.
  void CheckEnded(const std::vector<int64_t>& ids);

 private:
  // Simulates a client that holds one lease at a time.
  struct LeaseHolder {
    std::string user;
    int64_t id = 0;  // 0: none
    bool is_busy = false;
  };

  void ActOnLease(LeaseHolder* holder);
  void Grant(LeaseHolder* holder);
  void RenewAtDeposed();
  void RenewWhileDeposed(Host* host, int64_t id);
  bool IsDeposed(const Host& host) const;
  void Renew(LeaseHolder* holder, Host* host, int64_t id,
             const std::function<void()>& renewed = nullptr);
  void RenewRevoked(LeaseHolder* holder, int64_t id);
  void WriteForLease(LeaseHolder* holder, std::string_view path,
                     const google::protobuf::MessageLite& body, Requests::Done done);
  uint64_t Expect(LeaseHolder* holder, Requests::Done done);
  void Promise(int64_t id, uint64_t asked, int64_t ttl_s);

  World* const world_;
  const Plan& plan_;
  const Hosts& hosts_;
  Requests* const requests_;
  Rng rng_;
  std::vector<std::unique_ptr<LeaseHolder>> holders_;
  LeaseHolder former_holder_;             // renews the leases that were given up
  std::map<int64_t, uint64_t> promises_;  // until when each lease must live at least
  bool stopped_ = false;
};

}  // namespace raftkv::sim
