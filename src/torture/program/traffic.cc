#include "torture/program/traffic.h"

#include "torture/program/api_call.h"
#include "torture/program/wire.h"

namespace raftkv::torture {

class Traffic::Connection : public Tap, private WireListener {
 public:
  Connection(Traffic* traffic, int copy) : traffic_(*traffic), copy_(copy) {
    traffic_.connections_.insert(this);
  }
  ~Connection() override { traffic_.connections_.erase(this); }

  std::string Pass(Direction direction, std::string_view bytes) override {
    return wire_.Pass(direction, bytes);
  }

  LinkState state() const override {
    const bool must_wait = state_ == LinkState::kOpen && may_compact_ && !may_compact_();
    return must_wait ? LinkState::kStalled : state_;
  }

  void Release(LinkState state) {
    if (state_ == LinkState::kStalled) state_ = state;
  }

  int MuteWatches() {
    for (const uint32_t stream : watches_) withheld_.emplace(stream, 0);
    has_muted_ |= !watches_.empty();
    return static_cast<int>(watches_.size());
  }

  int WithheldEvents() const {
    int sum = 0;
    for (const auto& [stream, events] : withheld_) sum += events;
    return sum;
  }

  // Also if the watch has ended since: the two ends no longer agree on what was sent.
  void CutIfMuted() {
    if (has_muted_) state_ = LinkState::kReset;
  }

 private:
  void OnHeaders(uint32_t stream, Direction direction, Headers headers) override {
    if (direction == Direction::kResponse) {
      const auto call = calls_.find(stream);
      if (call != calls_.end()) call->second.AddResponseHeaders(std::move(headers));
      return;
    }
    ApiCall call(std::move(headers));
    if (call.method() == ApiMethod::kUnrelated) return;
    ++traffic_.use_.calls;
    if (call.method() == ApiMethod::kWatch) ++traffic_.use_.watches;
    if (call.method() != ApiMethod::kOther) calls_.emplace(stream, std::move(call));
  }

  void OnBody(uint32_t stream, Direction direction, std::string_view bytes) override {
    Read(stream, direction, bytes, /*is_end=*/false);
  }

  void OnEnd(uint32_t stream, Direction direction) override {
    Read(stream, direction, "", /*is_end=*/true);
    if (direction == Direction::kRequest) return;
    calls_.erase(stream);
    watches_.erase(stream);
    withheld_.erase(stream);
  }

  bool IsMuted(uint32_t stream) const override { return withheld_.contains(stream); }

  void Read(uint32_t stream, Direction direction, std::string_view bytes, bool is_end) {
    const auto found = calls_.find(stream);
    if (found == calls_.end()) return;
    ApiCall& call = found->second;
    if (direction == Direction::kRequest) {
      if (call.AddRequest(bytes, is_end, traffic_.reserved_)) OnRequest(call);
      return;
    }
    for (const ResponseFacts& response : call.AddResponse(bytes, is_end)) {
      if (call.method() != ApiMethod::kWatch) {
        OnResponse(call, response);
      } else if (IsMuted(stream)) {
        withheld_[stream] += response.events;
      } else {
        watches_.insert(stream);
        if (response.is_compacted) ++traffic_.use_.compacted_watches;
      }
    }
  }

  void OnRequest(const ApiCall& call) {
    const RequestFacts& request = call.request();
    if (request.writes_reserved_keys) {
      traffic_.use_.interference = "its " + call.Describe() +
                                   " covers the keys of the store's checks: keep it under a prefix "
                                   "of its own";
    }
    if (call.method() == ApiMethod::kReconfigure) {
      traffic_.use_.interference =
          "it called " + call.Describe() + ": leave members and authentication as they are";
    }
    if (call.method() == ApiMethod::kCompact && traffic_.gate_) may_compact_ = traffic_.gate_();
    // A client that chooses the id may revoke the lease although the grant's response was lost.
    if (call.method() == ApiMethod::kGrant && request.lease != 0) {
      traffic_.NoteLease(copy_, request.lease);
    }
    if (request.puts && !request.uses_lease && !traffic_.leases_of_[copy_].empty()) {
      Reach(Aim::kGuardedWrite, call);
    }
  }

  void OnResponse(const ApiCall& call, const ResponseFacts& response) {
    const RequestFacts& request = call.request();
    if (response.lease != 0) traffic_.NoteLease(copy_, response.lease);
    if (!response.is_committed) return;
    if (call.method() == ApiMethod::kRevoke) {
      std::erase(traffic_.leases_of_[copy_], request.lease);
      if (request.lease == 0 || traffic_.own_leases_.contains(request.lease)) return;
      traffic_.use_.interference = "it revoked a lease that is not its own: leave those alone";
      return;
    }
    ++traffic_.use_.writes;
    if (request.puts && !request.uses_lease) ++traffic_.plain_puts_;
    Reach(Aim::kCommitted, call);
    if (request.uses_lease) Reach(Aim::kAcquired, call);
  }

  void Reach(Aim aim, const ApiCall& call) {
    ++traffic_.moments_[aim];
    if (state_ != LinkState::kOpen || traffic_.aim_ != aim || traffic_.skip_-- > 0) return;
    traffic_.aim_.reset();
    traffic_.caught_ = CaughtCall{copy_, call.Describe()};
    state_ = LinkState::kStalled;
  }

  Traffic& traffic_;
  const int copy_;
  Wire wire_{this};
  LinkState state_ = LinkState::kOpen;
  std::function<bool()> may_compact_;
  std::map<uint32_t, ApiCall> calls_;
  std::set<uint32_t> watches_;        // the streams of watches that have had a response
  std::map<uint32_t, int> withheld_;  // the muted ones, and how many events each has missed
  bool has_muted_ = false;
};

void Traffic::Protect(std::vector<std::string> reserved, CompactionGate gate) {
  reserved_ = std::move(reserved);
  gate_ = std::move(gate);
}

std::unique_ptr<Tap> Traffic::NewTap(int copy) { return std::make_unique<Connection>(this, copy); }

void Traffic::Arm(Aim aim, int skip) {
  aim_ = aim;
  skip_ = skip;
}

void Traffic::Release(LinkState state) {
  aim_.reset();
  caught_.reset();
  for (Connection* connection : connections_) connection->Release(state);
}

int Traffic::MuteWatches() {
  int watches = 0;
  for (Connection* connection : connections_) watches += connection->MuteWatches();
  return watches;
}

int Traffic::WithheldEvents() const {
  int events = 0;
  for (const Connection* connection : connections_) events += connection->WithheldEvents();
  return events;
}

void Traffic::CutMutedWatches() {
  for (Connection* connection : connections_) connection->CutIfMuted();
}

void Traffic::NoteLease(int copy, int64_t lease) {
  constexpr size_t kRecentLeases = 8;
  own_leases_.insert(lease);
  use_.leases = own_leases_.size();
  std::deque<int64_t>& recent = leases_of_[copy];
  std::erase(recent, lease);
  recent.push_back(lease);
  if (recent.size() > kRecentLeases) recent.pop_front();
}

}  // namespace raftkv::torture
