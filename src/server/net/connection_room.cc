#include "server/net/connection_room.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <thread>

#include "common/events/events.h"
#include "common/formats/terminal.h"
#include "common/log.h"
#include "common/shares/holder.h"
#include "rpc/connect.h"
#include "server/net/descriptors.h"

namespace raftkv::server {
namespace {

std::string DescribeOwner(const rpc::ConnectionOwner& owner) {
  const std::string& name = owner.user.empty() ? owner.certificate : owner.user;
  return EscapeControls(name.empty() ? owner.host : name + "@" + owner.host);
}

}  // namespace

// --- One connection ---------------------------------------------------------------------------

ConnectionRoom::Tenant::Tenant(std::shared_ptr<ConnectionRoom> room, ConnectionLimit* limit,
                               int socket, const std::atomic<uint64_t>* arrivals)
    : Slot(arrivals),
      room_(std::move(room)),
      limit_(limit),
      socket_(socket),
      is_beyond_limit_(!limit->Allows(socket)),
      memory_(limit->memory(), MemoryBudget::kClients) {
  owner_.host = WithoutPort(rpc::AddressOf(socket));
  usage = &use;
  port = limit;
  host_key = client_key = ClientKey({}, {}, owner_.host);
}

void ConnectionRoom::Tenant::Leave() {
  const MutexLock lock(&room_->mutex_);
  memory_.Resize(0);
  if (!std::exchange(is_listed_, false)) return;
  room_->shares_.Remove(this);
  room_->by_socket_[socket_] = nullptr;
  if (is_beyond_limit_) --room_->beyond_limit_;
  if (is_closing_) --room_->closing_;
}

void ConnectionRoom::Tenant::Settle(size_t idle_bytes, std::string certificate) {
  Notices notices;
  const MutexLock lock(&room_->mutex_);
  bytes = idle_bytes;
  memory_.Resize(idle_bytes);
  owner_.certificate = std::move(certificate);
  room_->Rename(this, &notices);
}

void ConnectionRoom::Tenant::NameCaller(std::string_view user) {
  Notices notices;
  const MutexLock lock(&room_->mutex_);
  has_called_ = true;
  if (user.empty()) return;
  owner_.user = user;
  room_->Rename(this, &notices);
}

rpc::ConnectionOwner ConnectionRoom::Tenant::Owner() const {
  const MutexLock lock(&room_->mutex_);
  return owner_;
}

bool ConnectionRoom::Tenant::is_guest() const {
  const MutexLock lock(&room_->mutex_);
  return standing == Standing::kGuest;
}

uint64_t ConnectionRoom::Tenant::Weight() const {
  const MutexLock lock(&room_->mutex_);
  const uint64_t held = room_->shares_.HeldBy(*this);
  return held > ConnectionShares::kFew ? held : 0;
}

void ConnectionRoom::Tenant::ReportRefusal() {
  Notices notices;
  const MutexLock lock(&room_->mutex_);
  room_->shares_.NoteRefusal(*limit_->memory());
  room_->LogRefusal(*this, &notices);
}

void ConnectionRoom::Tenant::ReportFullServer(bool is_refused) {
  ++room_->at_limit_;
  Notices notices;
  const MutexLock lock(&room_->mutex_);
  if (is_refused) room_->shares_.NoteFullPort(*this, *limit_->memory());
  if (!room_->log_pauses_.Over("full server")) return;
  notices.lines.push_back("HTTP has as many connections as it may, so idle ones are closed" +
                          room_->DescribeLargest());
}

// --- New connections --------------------------------------------------------------------------

std::shared_ptr<ConnectionRoom::Tenant> ConnectionRoom::Admit(ConnectionLimit* limit, int socket,
                                                              size_t bytes) {
  // These two are destroyed after the mutex is released.
  std::shared_ptr<Tenant> tenant;
  Notices notices;
  const MutexLock lock(&mutex_);
  shares_.NoteArrival();
  tenant = std::make_shared<Tenant>(shared_from_this(), limit, socket, shares_.arrivals());
  tenant->bytes = bytes;
  tenant->lacked_memory = !tenant->memory_.TryResize(bytes, MemoryBudget::kConnection);
  const bool lacks_descriptor = !HasDescriptorFor(*tenant);
  if (!tenant->lacked_memory && !lacks_descriptor) {
    // The guests are counted too, so there is room for them to stay.
    for (ConnectionShares::Entry* const guest : std::list(shares_.guests())) {
      if (static_cast<Tenant*>(guest)->limit_ == limit) shares_.AddResident(guest);
    }
    shares_.AddResident(tenant.get());
  } else if (!FindPlace(tenant.get(), lacks_descriptor, &notices)) {
    LogRefusal(*tenant, &notices);
    return nullptr;
  }
  tenant->memory_.Resize(bytes);
  if (std::ssize(by_socket_) <= socket) by_socket_.resize(static_cast<size_t>(socket) + 1);
  by_socket_[socket] = tenant.get();
  tenant->is_listed_ = true;
  if (tenant->is_beyond_limit_) ++beyond_limit_;
  return tenant;
}

bool ConnectionRoom::HasDescriptorFor(const Tenant& tenant) const {
  const int socket = tenant.socket_;
  if (tenant.is_beyond_limit_) return false;
  if (beyond_limit_ == 0 || std::ssize(by_socket_) <= socket) return true;
  // A connection that has displaced another keeps its high number, so a low one that is free no
  // longer proves that there is room.
  const auto above = std::count_if(by_socket_.begin() + socket, by_socket_.end(),
                                   [](const Tenant* each) { return each != nullptr; });
  return tenant.limit_->Allows(socket + static_cast<int>(above));
}

bool ConnectionRoom::FindPlace(Tenant* tenant, bool lacks_descriptor, Notices* notices) {
  ++at_limit_;
  const ConnectionShares::Losers losers =
      shares_.Place(tenant, lacks_descriptor, closing_, *tenant->limit_->memory());
  Displace(losers.residents, tenant, notices);
  if (auto* const guest = static_cast<Tenant*>(losers.guest)) {
    Break(guest);
    LogRefusal(*guest, notices);
  }
  return tenant->standing != Tenant::Standing::kNone;
}

void ConnectionRoom::Displace(const std::vector<ConnectionShares::Entry*>& closed,
                              const Tenant* tenant, Notices* notices) {
  for (ConnectionShares::Entry* const each : closed) Break(static_cast<Tenant*>(each));
  if (!closed.empty() && log_pauses_.Over("displaced")) {
    notices->lines.push_back(fmt::format(
        "closed a connection of {} to make room for one of {}, because the limit of {} is "
        "reached{}",
        DescribeOwner(static_cast<Tenant*>(closed.front())->owner_), DescribeOwner(tenant->owner_),
        tenant->lacked_memory ? "memory" : "open files", DescribeLargest()));
  }
}

void ConnectionRoom::Rename(Tenant* tenant, Notices* notices) {
  const rpc::ConnectionOwner& owner = tenant->owner_;
  const uint64_t key = ClientKey(owner.user, owner.certificate, owner.host);
  if (key == tenant->client_key) return;
  shares_.Rename(tenant, key);
  // The guest may turn out to be another client than the one that fills its address's share.
  if (tenant->standing == Tenant::Standing::kGuest)
    Displace(shares_.MakeRoomFor(tenant, tenant->missing_bytes()), tenant, notices);
}

// Only the socket's owner may close it. A reset makes it do so, whichever thread and protocol it has.
void ConnectionRoom::Break(Tenant* tenant) {
  shares_.Remove(tenant);
  tenant->is_closing_ = true;
  ++closing_;
  // After an orderly end, a client of HTTP/1.0 would take a part of a response for the whole. But a
  // reset would drop the end of a complete response that is still in the socket.
  int unsent = 0;
  const bool holds_end = ioctl(tenant->socket_, SIOCOUTQ, &unsent) == 0 && unsent > 0 &&
                         tenant->use.state() == ConnectionUse::kExpendable;
  const sockaddr nowhere{.sa_family = AF_UNSPEC, .sa_data = {}};
  if (holds_end || connect(tenant->socket_, &nowhere, sizeof(nowhere)) != 0)
    shutdown(tenant->socket_, SHUT_RDWR);
}

bool ConnectionRoom::has_guests() const {
  const MutexLock lock(&mutex_);
  return !shares_.guests().empty();
}

bool ConnectionRoom::is_closing_many() const {
  const MutexLock lock(&mutex_);
  return closing_ >= ConnectionShares::kClosingMax / 4;
}

// --- For the operator -------------------------------------------------------------------------

ConnectionRoom::Notices::~Notices() {
  for (const std::string& line : lines)
    LogEvent(EventKind::kNetwork, LogLevel::kWarning, "{}", line);
}

void ConnectionRoom::LogRefusal(const Tenant& tenant, Notices* notices) {
  ConnectionLimit& limit = *tenant.limit_;
  limit.CountRefusal();
  if (!log_pauses_.Over(tenant.lacked_memory ? "memory" : limit.whose())) return;
  const std::string what =
      tenant.lacked_memory
          ? fmt::format(
                "closed a new connection, because the memory limit of {} MiB has no room for more",
                limit.memory()->limit_bytes() >> 20)
          : fmt::format(
                "refused a {} connection: the rest of the files that this process may open is kept "
                "for the database",
                limit.whose());
  notices->lines.push_back(fmt::format(
      "{}; address={} refused since the start={}{}. Stop a client that leaks connections, or raise "
      "the limit of {}",
      what, tenant.owner_.host, limit.refused(), DescribeLargest(),
      tenant.lacked_memory ? "memory" : "open files"));
}

std::string ConnectionRoom::DescribeLargest() const {
  const ConnectionShares::Entry* const largest = shares_.OfLargestClient();
  if (largest == nullptr) return "";
  return fmt::format("; {} holds the most connections, {} of {}",
                     DescribeOwner(static_cast<const Tenant*>(largest)->owner_),
                     shares_.HeldBy(*largest), shares_.residents());
}

size_t ConnectionRoom::Disconnect(const std::function<bool(const rpc::ConnectionOwner&)>& matches,
                                  const rpc::Slot* spared) {
  // The loops need the mutex to close what was broken, so they get it after every few sockets.
  constexpr size_t kSocketsAtOnce = 64;
  size_t closed = 0;
  for (size_t socket = 0;; std::this_thread::yield()) {
    const MutexLock lock(&mutex_);
    for (const size_t end = socket + kSocketsAtOnce; socket < end; ++socket) {
      if (socket >= by_socket_.size()) return closed;
      Tenant* const tenant = by_socket_[socket];
      if (tenant == nullptr || tenant == spared || tenant->is_closing_ || !matches(tenant->owner_))
        continue;
      Break(tenant);
      ++closed;
    }
  }
}

std::map<std::pair<std::string, std::string>, uint64_t> ConnectionRoom::CountUnused() const {
  const MutexLock lock(&mutex_);
  std::map<std::pair<std::string, std::string>, uint64_t> counts;
  for (const Tenant* const tenant : by_socket_) {
    // The call that asks for this is recorded only when it ends.
    if (tenant == nullptr || tenant->has_called_ || tenant->use.is_operator()) continue;
    ++counts[{tenant->owner_.host, tenant->owner_.certificate}];
  }
  return counts;
}

}  // namespace raftkv::server
