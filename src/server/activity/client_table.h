// Holds the counts of a bounded number of clients. It has no threads and no clock.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "activity.pb.h"
#include "server/activity/client_connection.h"

namespace raftkv::server {

// Not thread-safe, but the counts are.
class ClientTable {
 public:
  using Time = std::chrono::steady_clock::time_point;
  // Counts the connections that have made no call, by host and certificate.
  using Unused = std::map<std::pair<std::string, std::string>, uint64_t>;
  static constexpr size_t kClientsMax = 1000;
  static constexpr char kOthers[] = "(others)";

  explicit ClientTable(Time now) : last_mark_(now), mark_before_(now) {}

  // Returns a client's counts, or those of kOthers if there is no room. It ignores the port.
  std::shared_ptr<ClientCounts> Find(const raftkvpb::ClientName& name);
  // Moves the window of the rates on, and makes room. Call it about once a second.
  void Step(Time now);
  std::vector<raftkvpb::ClientLoad> List(Time now, const Unused& unused = {}) const;

 private:
  struct Totals {
    uint64_t calls = 0;
    uint64_t bytes = 0;
  };
  struct Row {
    std::shared_ptr<ClientCounts> counts = std::make_shared<ClientCounts>();
    Totals at_last_mark;
    Totals at_mark_before;
    uint64_t last_found = 0;

    Totals now() const { return {counts->calls, counts->request_bytes + counts->answer_bytes}; }
  };
  using Rows = std::map<std::array<std::string, 4>, Row>;  // by the fields of a ClientName

  void ForgetThoseGoneLongest();
  // Returns the connections that have made no call, by the rows in which they are listed.
  static std::map<Rows::key_type, uint64_t> RowsOf(const Unused& unused);

  Rows rows_;
  uint64_t finds_ = 0;
  Time last_mark_;
  Time mark_before_;
};

}  // namespace raftkv::server
