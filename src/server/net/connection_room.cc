#include "server/net/connection_room.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "common/log.h"

namespace raftkv::server {

struct ConnectionRoom::Tenant {
  explicit Tenant(MemoryBudget* budget) : memory(budget, MemoryBudget::kClients) {}
  ~Tenant() { CloseDuplicate(); }
  void CloseDuplicate() {
    if (duplicate >= 0) close(std::exchange(duplicate, -1));
  }

  MemoryHold memory;
  // A guest's socket. Another thread may close the original, whose number is then used again.
  int duplicate = -1;
};

std::shared_ptr<MemoryHold> ConnectionRoom::Admit(int socket, size_t bytes) {
  MemoryBudget* const budget = limit_->memory();
  const auto tenant = std::make_shared<Tenant>(budget);
  if (tenant->memory.TryResize(bytes, MemoryBudget::kConnection)) {
    // The guests are counted too, so there is room for them to stay.
    for (; !guests_.empty(); guests_.pop_front()) {
      if (const auto guest = guests_.front().lock()) guest->CloseDuplicate();
    }
    return {tenant, &tenant->memory};
  }
  std::erase_if(guests_, [](const auto& guest) { return guest.expired(); });
  const size_t guests_max =
      std::clamp<size_t>(budget->limit_bytes() / 64 / kHandshakeBytes, 8, 256);
  if (guests_.size() >= guests_max) {
    if (const auto oldest = guests_.front().lock()) {
      shutdown(oldest->duplicate, SHUT_RDWR);
      oldest->CloseDuplicate();
    }
    guests_.pop_front();
    limit_->CountRefusal();
    if (log_pause_.Over()) {
      LogWarning(
          "closed a new connection, because the memory limit of {} MiB has no room for more; raise "
          "it, or find out who connects so often",
          budget->limit_bytes() >> 20);
    }
  }
  tenant->duplicate = fcntl(socket, F_DUPFD_CLOEXEC, 0);
  if (tenant->duplicate < 0 || !limit_->Admit(tenant->duplicate)) return nullptr;
  tenant->memory.Resize(bytes);
  guests_.push_back(tenant);
  return {tenant, &tenant->memory};
}

}  // namespace raftkv::server
