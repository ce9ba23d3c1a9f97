#include "server/peer/peer_link.h"

#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <thread>
#include <utility>

#include "common/events/events.h"
#include "common/percent.h"
#include "server/net/peer_metadata.h"

namespace raftkv::server {
namespace {

// What may wait for one peer. Past it messages are dropped: a peer that is that far behind is
// served by Raft's own retries, and memory stays bounded.
constexpr size_t kBulkOutboxBytesMax = 64u << 20;
constexpr size_t kOutboxBytesMax = 16u << 20;
constexpr auto kStalledAfter = std::chrono::seconds(2);
// Behind an older backlog, forwarded writes would time out, and their retries would pile up.
constexpr auto kBacklogAgeMax = std::chrono::seconds(2);
constexpr size_t kEarlyBatchesMax = 16;
// With receipts, the system need not judge the connection. It would close one whose window a proxy
// on a thin link keeps shut for some seconds.
constexpr auto kSystemSilenceMax = std::chrono::minutes(10);
constexpr auto kReconnectPause = std::chrono::milliseconds(50);
// After a name that could not be looked up.
constexpr auto kNamePause = std::chrono::milliseconds(500);
constexpr auto kPingPause = std::chrono::seconds(5);
// After the peer has said no: only an operator can change that.
constexpr auto kRefusedPause = std::chrono::seconds(5);

}  // namespace

// The stream to the peer. All of its functions run while the link's mutex is held.
class PeerLink::Call final : public rpc::Stream {
 public:
  explicit Call(PeerLink* link) : link_(link) {}

  bool is_over() const { return is_over_; }
  // Returns how the peer has ended the stream; OK if it has not said.
  grpc::Status status() const { return {static_cast<grpc::StatusCode>(code_), message_}; }

 protected:
  void OnField(std::string_view name, std::string_view value) override {
    if (name == "grpc-status") code_ = std::atoi(std::string(value).c_str());
    if (name == "grpc-message") message_ = PercentDecode(value).value_or(std::string(value));
  }
  void OnMessage(std::string) override { link_->OnAccepted(); }
  void OnMessagesEnd() override { is_over_ = true; }
  void OnClosed() override { is_over_ = true; }

 private:
  PeerLink* const link_;
  int code_ = grpc::StatusCode::OK;
  std::string message_;
  bool is_over_ = false;
};

PeerLink::PeerLink(PeerLinkOptions options)
    : options_(std::move(options)), streams_(options_.certificates, {kRaftStreamProtocol, "h2"}) {}

PeerLink::~PeerLink() = default;

bool PeerLink::Send(const EncodedMessage& batch, size_t frames, bool need_stream) {
  std::lock_guard lock(mutex_);
  if (stopped_) return false;
  OpenIfDue();
  if (need_stream && !connected_) {
    stats_.send_failures += frames;
    return false;
  }
  if (looks_up_name_ && !options_.is_bulk && early_.size() < kEarlyBatchesMax) {
    early_.push_back(batch);
    unaccepted_frames_ += frames;
    return true;
  }
  const auto now = std::chrono::steady_clock::now();
  CheckPulse(now);
  if (need_stream && backlog_since_ && now - *backlog_since_ > kBacklogAgeMax) return false;
  const size_t outbox_max = options_.is_bulk ? kBulkOutboxBytesMax : kOutboxBytesMax;
  if (call_ == nullptr || call_->is_over() || closing_ || call_->unsent_bytes() > outbox_max) {
    dropped_.fetch_add(frames, std::memory_order_relaxed);
    stats_.send_failures += frames;
    return false;
  }
  if (!connected_) unaccepted_frames_ += frames;
  if (connected_) stats_.sent_bytes += batch.size();
  call_->Send(batch);
  pulse_.OnSent(now);
  Flush();
  return true;
}

bool PeerLink::KeepOpen() {
  std::lock_guard lock(mutex_);
  if (stopped_) return false;
  OpenIfDue();
  const auto now = std::chrono::steady_clock::now();
  CheckPulse(now);
  return now - (connected_ ? pulse_.stalled_since() : down_since_).value_or(now) >= kStalledAfter;
}

bool PeerLink::IsSettled() const {
  std::lock_guard lock(mutex_);
  return connected_ && std::chrono::steady_clock::now() - connected_at_ >= kStalledAfter;
}

void PeerLink::DropBacklog() {
  std::lock_guard lock(mutex_);
  if (connected_ && call_->unsent_bytes() > 0) Abort("the entries that wait are out of date");
}

// --- Under mutex_ -------------------------------------------------------------------------------

void PeerLink::OpenIfDue() {
  if (socket_ >= 0 || looks_up_name_) return;
  const auto now = std::chrono::steady_clock::now();
  if (now < next_attempt_) return;
  next_attempt_ = now + kReconnectPause;
  if (!down_since_) down_since_ = now;
  const Url& url = options_.urls[current_];
  const std::vector<rpc::Address> addresses = rpc::ParseAddress(url);
  if (!addresses.empty()) {
    Connect(addresses);
    return;
  }
  looks_up_name_ = true;
  // A name server may take very long to answer, and nothing can interrupt the wait for it. So the
  // thread is not waited for either: it finds the link, or nothing if that is gone.
  std::thread([weak = weak_from_this(), url] {
    pthread_setname_np(pthread_self(), "name-lookup");
    const std::vector<rpc::Address> found = rpc::LookUp(url);
    const std::shared_ptr<PeerLink> link = weak.lock();
    if (link == nullptr) return;
    std::lock_guard lock(link->mutex_);
    link->looks_up_name_ = false;
    if (link->stopped_) return;
    link->Connect(found);
  }).detach();
}

void PeerLink::Connect(const std::vector<rpc::Address>& addresses) {
  const Url& url = options_.urls[current_];
  if (addresses.empty()) {
    next_attempt_ = std::chrono::steady_clock::now() + kNamePause;
    GiveUpUrl("no address is known for this name");
    return;
  }
  // A name may stand for several addresses, of which some may not answer.
  const int socket = rpc::BeginConnect(addresses[attempts_[current_]++ % addresses.size()]);
  if (socket < 0) {
    GiveUpUrl(std::strerror(errno));
    return;
  }
  std::unique_ptr<rpc::ByteStream> bytes = streams_.Make(socket, url.is_https, url.host);
  if (bytes == nullptr || !options_.loop->Watch(socket, 0, this)) {
    close(socket);
    GiveUpUrl("the connection can't be used");
    return;
  }
  socket_ = socket;
  events_ = 0;
  rpc::Connection::Options options;
  options.side = rpc::Connection::Side::kClient;
  options.settings = {{kRaftStreamSetting, 1}};
  connection_ = std::make_unique<rpc::Connection>(std::move(bytes), std::move(options));
  call_ = std::make_unique<Call>(this);
  next_ping_ = std::chrono::steady_clock::now() + kPingPause;
  connection_->Call(
      call_.get(), kRaftStreamPath, url.HostPort(),
      PeerMetadata(options_.cluster, options_.self, options_.id, options_.advertise_url));
  for (const EncodedMessage& batch : std::exchange(early_, {})) call_->Send(batch);
  Flush();
}

// A connection may look open although the peer's process has stopped, or was never behind it.
void PeerLink::CheckPulse(LinkPulse::Time now) {
  if (socket_ < 0 || closing_) return;
  // Read before judging: it may be this process that has stood still.
  if (pulse_.IsDead(now) && (!Receive() || pulse_.IsDead(now))) {
    Abort("the peer does not answer");
    return;
  }
  if (now < next_ping_ || pulse_.awaits_pong()) return;
  next_ping_ = now + kPingPause;
  connection_->Ping();
  pulse_.OnPing(now);
  // Otherwise the time would include that of connecting.
  if (connected_) ping_sent_ = now;
  Flush();
}

bool PeerLink::Receive() {
  const bool is_open = connection_->Receive();
  if (pulse_.awaits_pong() && !connection_->waits_for_ping()) {
    pulse_.OnPong();
    stats_.last_confirmed = std::chrono::steady_clock::now();
    if (ping_sent_) stats_.AddRoundTrip(stats_.last_confirmed - *ping_sent_);
    ping_sent_.reset();
  }
  return is_open;
}

// The peer's first message is its consent, and the others are receipts.
void PeerLink::OnAccepted() {
  stats_.last_confirmed = std::chrono::steady_clock::now();
  if (std::exchange(connected_, true)) {
    if (!pulse_.gets_receipts() && options_.is_bulk) rpc::NoticeSilence(socket_, kSystemSilenceMax);
    pulse_.OnReceipt(stats_.last_confirmed);
    return;
  }
  connected_at_ = stats_.last_confirmed;
  down_since_.reset();
  unaccepted_frames_ = 0;
  if (std::exchange(reported_down_, false))
    LogEvent(EventKind::kNetwork, LogLevel::kInfo, "peer connected peer={}", options_.name);
}

void PeerLink::Flush() {
  if (!connection_->Send() || call_->is_over()) {
    CloseSoon();
    return;
  }
  if (call_->unsent_bytes() == 0) {
    backlog_since_.reset();
  } else if (!backlog_since_) {
    backlog_since_ = std::chrono::steady_clock::now();
  }
  const uint32_t events = connection_->events();
  if (events == events_) return;
  events_ = events;
  options_.loop->ChangeEvents(socket_, events_, this);
}

void PeerLink::CloseSoon() {
  if (std::exchange(closing_, true)) return;
  options_.loop->Post([self = shared_from_this()] { self->OnReady(0); });
}

void PeerLink::Abort(const char* reason) {
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  setsockopt(socket_, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
  abort_reason_ = reason;
  CloseSoon();
}

// Goes on to the next address of the peer, which may be reachable.
void PeerLink::GiveUpUrl(const std::string& reason) {
  early_.clear();
  stats_.send_failures += std::exchange(unaccepted_frames_, 0);
  const bool was_aborted = std::exchange(abort_reason_, nullptr) != nullptr;
  if (!stopped_ && !reported_down_ && (!options_.is_bulk || was_aborted)) {
    reported_down_ = true;
    LogEvent(EventKind::kNetwork, LogLevel::kWarning,
             "peer connection lost peer={} address={} reason=\"{}\"", options_.name,
             options_.urls[current_].HostPort(), reason);
  }
  current_ = (current_ + 1) % options_.urls.size();
}

Status PeerLink::Close(const std::string& reason) {
  const grpc::Status status = call_->status();
  const std::string& why = status.error_message().empty() ? reason : status.error_message();
  options_.loop->Remove(socket_, this);
  connection_.reset();
  call_.reset();
  close(std::exchange(socket_, -1));
  connected_ = false;
  closing_ = false;
  ping_sent_.reset();
  backlog_since_.reset();
  if (!down_since_) down_since_ = pulse_.stalled_since();
  pulse_ = {};
  const Status refusal = FromPeerStatus(status, "");
  const bool is_refused = refusal.code() == Code::kFailedPrecondition;
  if (is_refused) {
    next_attempt_ = std::chrono::steady_clock::now() + kRefusedPause;
  }
  GiveUpUrl(abort_reason_ != nullptr ? abort_reason_ : why);
  return !stopped_ && is_refused ? refusal : Status::Ok();
}

// --- The loop's thread --------------------------------------------------------------------------

void PeerLink::OnReady(uint32_t events) {
  // Others may give up the link as soon as it has ended.
  const std::shared_ptr<PeerLink> self = shared_from_this();
  Status refusal;
  {
    std::lock_guard lock(mutex_);
    if (socket_ < 0) return;
    const std::string error = (events & EPOLLERR) != 0 ? rpc::SocketError(socket_) : "";
    // Before the connection is closed: the peer may have said why it ends.
    const bool is_open = Receive() && error.empty() && !closing_;
    if (is_open && !call_->is_over()) {
      Flush();
      return;
    }
    refusal = Close(error.empty() ? "the peer has closed it" : error);
    reports_ = !refusal.ok();
    if (!reports_) {
      ended_.notify_all();
      return;
    }
  }
  // Before the link counts as ended: what this calls may be gone then.
  options_.on_refused(refusal);
  std::lock_guard lock(mutex_);
  reports_ = false;
  ended_.notify_all();
}

void PeerLink::Cancel() {
  std::lock_guard lock(mutex_);
  stopped_ = true;
  if (socket_ >= 0) CloseSoon();
}

void PeerLink::WaitUntilEnded() {
  std::unique_lock lock(mutex_);
  ended_.wait(lock, [this] { return socket_ < 0 && !reports_; });
}

bool PeerLink::has_ended() const {
  std::lock_guard lock(mutex_);
  return stopped_ && socket_ < 0 && !reports_;
}

LinkStats PeerLink::stats() const {
  std::lock_guard lock(mutex_);
  return stats_;
}

Url PeerLink::url() const {
  std::lock_guard lock(mutex_);
  return options_.urls[current_];
}

}  // namespace raftkv::server
