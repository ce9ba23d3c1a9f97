#include "server/http/wire/exchange.h"

#include <algorithm>
#include <utility>

#include "server/admission/call_pacer.h"
#include "server/http/http_json.h"

namespace raftkv::server {

std::shared_ptr<Exchange> Exchange::Begin(HttpResources* resources, HttpRequest request,
                                          AnswerSink* sink) {
  auto exchange = std::make_shared<Exchange>(resources, std::move(request), sink);
  exchange->AwaitRate();
  return exchange;
}

Exchange::Exchange(HttpResources* resources, HttpRequest request, AnswerSink* sink)
    : resources_(resources),
      sink_(sink),
      client_left_(std::make_shared<std::atomic<bool>>(false)),
      request_(std::make_shared<HttpRequest>(std::move(request))),
      wait_(resources->handler->WaitsFor(*request_)),
      holder_(request_->origin.holder()),
      extra_fields_(resources->handler->HeadersFor(*request_)),
      deadline_(&resources->loop, [this] { OnDeadline(); }) {
  request_->client_left = client_left_;
}

Exchange::~Exchange() {
  *client_left_ = true;
  ticket_.reset();  // first, because what follows may give out turns
  if (is_admitted_) resources_->room.Dismiss(wait_, holder_);
  if (delays_connection_) resources_->room.RemoveDelayed();
  SetUnsent(0);
}

void Exchange::SetUnsent(size_t bytes) {
  const size_t before = std::exchange(unsent_bytes_, bytes);
  const bool used_reserve = std::exchange(uses_reserve_, uses_reserve_ && bytes > 0);
  resources_->room.ChangeUnsent(holder_, before, bytes, used_reserve);
}

// A request waits for its rate before it takes a place that other clients need too.
void Exchange::AwaitRate() {
  const auto [admission, pace] = resources_->handler->PacingOf(*request_, wait_);
  if (admission == nullptr || pace == Pace::kExempt) return Enter();
  if (pace == Pace::kReadingTxn) request_->write_place.reset();
  pacer_ = std::make_unique<CallPacer>(admission, &resources_->loop,
                                       admission->ClientOf(CredentialsOf(*request_)));
  if (!admission->limits_rates()) return Enter();
  const Status status = pacer_->Admit(request_->target.size() + request_->body.size(),
                                      /*is_stream=*/wait_ == HttpWait::kEvents, pace, std::nullopt);
  if (!status.ok()) return Refuse(RefusalOf(status));
  if (!pacer_->Defer([this] { Enter(); })) return Enter();
  if (!sink_->is_connection()) return;
  delays_connection_ = resources_->room.AddDelayed(wait_);
  if (delays_connection_) return;
  pacer_->Cancel();
  Refuse(resources_->handler->TooMany(wait_));
}

bool Exchange::is_delayed() const { return pacer_ != nullptr && pacer_->is_waiting(); }

void Exchange::Refuse(const HttpRefusal& refusal) {
  request_->write_place.reset();
  Send(resources_->Refuse(*request_, refusal));
}

void Exchange::Enter() {
  WritePlace* const place = request_->write_place.get();
  if (place != nullptr && place->Defer(&resources_->loop, [this] { Enter(); })) return;
  if (std::exchange(delays_connection_, false)) resources_->room.RemoveDelayed();
  is_admitted_ = resources_->room.Admit(wait_, holder_);
  if (!is_admitted_) return Refuse(resources_->handler->TooMany(wait_));
  AwaitTurn(wait_);
}

void Exchange::AwaitTurn(HttpWait wait) {
  ticket_ = resources_->room.turns(wait).Ask([this] { OnTurn(); }, holder_);
  if (ticket_->has_turn()) return OnTurn();
  awaits_ = Awaits::kTurn;
  // A client can't ask again for a part of an answer.
  if (has_head_) return deadline_.Clear();
  const HttpLimits& limits = resources_->limits;
  deadline_.SetIn(wait <= HttpWait::kQuorum ? limits.probe_turn : limits.turn);
}

void Exchange::OnTurn() {
  uses_reserve_ = ticket_->has_passed_pause();
  if (uses_reserve_) SetUnsent(HttpRoom::kUnmadeAnswerBytes);
  awaits_ = Awaits::kPiece;
  deadline_.Clear();
  if (wait_ >= HttpWait::kCalls && !has_head_) return Open();
  if (!has_head_) {
    make_ = [handler = resources_->handler, request = std::move(request_)] {
      return handler->Answer(*request);
    };
  }
  // The turn lasts as long as the thread is taken, and `make` may use client_left_ until then.
  resources_->threads.Post([loop = &resources_->loop, weak = weak_from_this(), left = client_left_,
                            ticket = std::move(ticket_),
                            make = std::exchange(make_, nullptr)]() mutable {
    loop->Post([weak, ticket = std::move(ticket), piece = make()]() mutable {
      if (const auto self = weak.lock()) self->Deliver(std::move(piece));
      ticket.reset();
    });
  });
}

void Exchange::Open() {
  const auto on_piece = [resources = resources_, weak = weak_from_this()](
                            std::function<HttpAnswer()> make, bool is_quick) {
    if (is_quick) {
      resources->loop.Post([weak, make = std::move(make)] {
        if (const auto self = weak.lock()) self->Deliver(make());
      });
      return;
    }
    resources->piece_threads.Post([loop = &resources->loop, weak, make = std::move(make)] {
      if (weak.expired()) return;
      loop->Post([weak, piece = make()]() mutable {
        if (const auto self = weak.lock()) self->Deliver(std::move(piece));
      });
    });
  };
  stream_ = resources_->handler->Open(*std::exchange(request_, nullptr), on_piece);
}

void Exchange::Receive(const std::string& message) {
  if (stream_ != nullptr) stream_->Receive(message);
}

void Exchange::Deliver(HttpAnswer piece) {
  if (sends_heartbeat_) {
    behind_heartbeat_ = std::move(piece);
    return;
  }
  if (!std::exchange(has_head_, true)) piece.head->fields += std::exchange(extra_fields_, {});
  if (pacer_ != nullptr) pacer_->Charge(piece.body.size());
  if (piece.end != HttpAnswer::End::kMore) stream_.reset();
  // A client that does not read its probes' answers must not keep others from asking.
  if (wait_ <= HttpWait::kQuorum && std::exchange(is_admitted_, false))
    resources_->room.Dismiss(wait_, holder_);
  make_ = std::exchange(piece.next, nullptr);
  // Small answers fit into the socket, and probes must not be cut off.
  constexpr size_t kUncountedBytesMax = 16 << 10;
  const bool has_data = wait_ > HttpWait::kQuorum && wait_ <= HttpWait::kCalls;
  SetUnsent(has_data && piece.body.size() > kUncountedBytesMax ? piece.body.size() : 0);
  ticket_.reset();
  Send(std::move(piece));
}

void Exchange::Send(HttpAnswer piece) {
  const HttpLimits& limits = resources_->limits;
  awaits_ = Awaits::kClient;
  sent_at_ = rpc::EventLoop::Clock::now();
  deadline_.SetIn(unsent_bytes_ > 0 ? std::min(limits.patience, limits.answer) : limits.answer);
  sink_->Send(std::move(piece));
}

void Exchange::OnTaken() {
  if (awaits_ != Awaits::kClient) return;
  SetUnsent(0);
  // After a heartbeat, the next piece has been asked for already.
  if (pacer_ == nullptr || sends_heartbeat_ || !pacer_->Defer([this] { AskForMore(); }))
    return AskForMore();
  awaits_ = Awaits::kTurn;
  deadline_.Clear();
}

void Exchange::AskForMore() {
  if (make_ != nullptr) return AwaitTurn(HttpWait::kPages);
  if (stream_ == nullptr) return;
  AwaitPiece();
  if (!std::exchange(sends_heartbeat_, false)) {
    stream_->Next();
  } else if (behind_heartbeat_) {
    Deliver(*std::exchange(behind_heartbeat_, std::nullopt));
  }
}

void Exchange::AwaitPiece() {
  awaits_ = Awaits::kPiece;
  deadline_.SetIn(resources_->limits.heartbeat);
}

void Exchange::OnDeadline() {
  const HttpLimits& limits = resources_->limits;
  if (awaits_ == Awaits::kTurn) {
    ticket_.reset();
    resources_->room.GiveUp(wait_);
    Refuse(resources_->handler->TooMany(wait_));
  } else if (awaits_ == Awaits::kPiece) {
    std::string heartbeat = stream_->Heartbeat();
    if (heartbeat.empty()) return AwaitPiece();
    sends_heartbeat_ = true;
    Send({.body = std::move(heartbeat), .end = HttpAnswer::End::kMore});
  } else if (rpc::EventLoop::Clock::now() - sent_at_ >= limits.answer ||
             (unsent_bytes_ > 0 && resources_->room.MustCutResponse(holder_))) {
    sink_->Abort();
  } else {
    deadline_.SetIn(limits.patience / 4);
  }
}

}  // namespace raftkv::server
