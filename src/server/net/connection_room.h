// Keeps the open connections of all ports for clients within the descriptors and the memory budget,
// and knows whose they are. connection_shares.h decides which ones are closed for others.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/log_pause.h"
#include "common/machine/mutex.h"
#include "rpc/slot.h"
#include "server/admission/rooms/connection_shares.h"
#include "server/admission/rooms/memory_hold.h"

namespace raftkv::server {

class ConnectionLimit;

// Thread-safe. Create it with std::make_shared.
class ConnectionRoom : public std::enable_shared_from_this<ConnectionRoom> {
 public:
  // Stands for one connection.
  class Tenant final : public rpc::Slot, private ConnectionShares::Entry {
   public:
    Tenant(std::shared_ptr<ConnectionRoom> room, ConnectionLimit* limit, int socket,
           const std::atomic<uint64_t>* arrivals);
    ~Tenant() override { Tenant::Leave(); }

    // Says how much memory the connection takes from now on, and which certificate it has shown.
    void Settle(size_t idle_bytes, std::string certificate);
    bool is_guest() const;
    // Counts and reports that the caller closes the connection for lack of descriptors.
    void ReportRefusal();

    void Leave() override;
    void NameCaller(std::string_view user) override;
    rpc::ConnectionOwner Owner() const override;
    uint64_t Weight() const override;
    void ReportFullServer(bool is_refused) override;

   private:
    friend class ConnectionRoom;

    const std::shared_ptr<ConnectionRoom> room_;
    ConnectionLimit* const limit_;
    const int socket_;
    const bool is_beyond_limit_;
    // The room's mutex guards the rest.
    rpc::ConnectionOwner owner_;
    MemoryHold memory_;
    bool is_listed_ = false;
    bool is_closing_ = false;
    bool has_called_ = false;
  };

  // Without `is_for_clients`, only expendable connections are closed, and none gets a descriptor
  // beyond the limit as a guest.
  explicit ConnectionRoom(bool is_for_clients) : shares_(is_for_clients) {}

  // Counts a new connection, with `bytes` of memory. Returns null if the socket must be closed at
  // once. `limit` must live as long as any port of this room accepts connections.
  std::shared_ptr<Tenant> Admit(ConnectionLimit* limit, int socket, size_t bytes);
  // Returns how many new connections have found no free room.
  uint64_t at_limit() const { return at_limit_; }
  bool has_guests() const;
  // Returns whether new connections should wait a moment, until broken ones have been closed.
  bool is_closing_many() const;

  // Breaks the connections whose owner `matches`, except for `spared`. Returns their number.
  size_t Disconnect(const std::function<bool(const rpc::ConnectionOwner&)>& matches,
                    const rpc::Slot* spared);
  // Counts the connections on which no call has been recorded, by host and certificate.
  std::map<std::pair<std::string, std::string>, uint64_t> CountUnused() const;

 private:
  // Holds the lines for the log and the timeline, which are written after the mutex is released.
  struct Notices {
    ~Notices();
    std::vector<std::string> lines;
  };

  bool HasDescriptorFor(const Tenant& tenant) const RAFTKV_LOCK_RULE(requires_capability(mutex_));
  bool FindPlace(Tenant* tenant, bool lacks_descriptor, Notices* notices)
      RAFTKV_LOCK_RULE(requires_capability(mutex_));
  // Breaks the connections that have made room for `tenant`.
  void Displace(const std::vector<ConnectionShares::Entry*>& closed, const Tenant* tenant,
                Notices* notices) RAFTKV_LOCK_RULE(requires_capability(mutex_));
  void Rename(Tenant* tenant, Notices* notices) RAFTKV_LOCK_RULE(requires_capability(mutex_));
  void Break(Tenant* tenant) RAFTKV_LOCK_RULE(requires_capability(mutex_));
  void LogRefusal(const Tenant& tenant, Notices* notices)
      RAFTKV_LOCK_RULE(requires_capability(mutex_));
  std::string DescribeLargest() const RAFTKV_LOCK_RULE(requires_capability(mutex_));

  std::atomic<uint64_t> at_limit_{0};
  mutable Mutex mutex_;
  ConnectionShares shares_ RAFTKV_GUARDED_BY(mutex_);
  std::vector<Tenant*> by_socket_ RAFTKV_GUARDED_BY(mutex_);
  size_t beyond_limit_ RAFTKV_GUARDED_BY(mutex_) = 0;  // tenants with such a descriptor
  size_t closing_ RAFTKV_GUARDED_BY(mutex_) = 0;       // broken, but not closed yet
  LogPauses log_pauses_;
};

}  // namespace raftkv::server
