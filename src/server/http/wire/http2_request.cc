#include "server/http/wire/http2_request.h"

#include <string_view>
#include <utility>

namespace raftkv::server {
namespace {

rpc::Fields SplitFields(std::string_view lines) {
  rpc::Fields fields;
  while (!lines.empty()) {
    const size_t colon = lines.find(": ");
    const size_t end = lines.find("\r\n");
    fields.emplace_back(Lower(lines.substr(0, colon)), lines.substr(colon + 2, end - colon - 2));
    lines.remove_prefix(end + 2);
  }
  return fields;
}

}  // namespace

Http2Request::Http2Request(HttpResources* resources, HttpClients* clients, rpc::EventLoop* loop,
                           rpc::Stream* stream, HttpOrigin origin)
    : resources_(resources),
      clients_(clients),
      loop_(loop),
      stream_(stream),
      reader_(std::in_place, resources->limits.body_bytes, std::move(origin)) {}

// --- The connection's thread ------------------------------------------------------------------

void Http2Request::OnHead(const rpc::Fields& fields) {
  body_timer_ = loop_->SetTimer(rpc::EventLoop::Clock::now() + resources_->limits.body, [this] {
    if (reader_) Refuse({408, "request_timeout", "the request's body took too long to come"});
    if (stream_ != nullptr) stream_->RefuseRest();
  });
  reader_->ReadHttp2Head(fields);
  is_head_ = reader_->request().method == "HEAD";
  if (reader_->state() == HttpRequestReader::State::kRefused) return Refuse(reader_->refusal());
  if (const auto refusal = resources_->handler->Check(reader_->request())) return Refuse(*refusal);
  const std::string* const expect = reader_->request().Header("expect");
  if (expect != nullptr && Lower(*expect) == "100-continue") stream_->SendContinue();
}

void Http2Request::OnBody(std::string piece) {
  if (!reader_) return;
  stream_->CountKept(std::ssize(piece));
  body_bytes_ += std::ssize(piece);
  reader_->ReadHttp2Body(piece, /*is_end=*/false);
  if (reader_->state() == HttpRequestReader::State::kRefused) Refuse(reader_->refusal());
}

void Http2Request::OnBodyEnd() {
  if (!reader_) return;
  reader_->ReadHttp2Body("", /*is_end=*/true);
  if (reader_->state() == HttpRequestReader::State::kRefused) return Refuse(reader_->refusal());
  has_begun_ = true;
  loop_->CancelTimer(body_timer_);
  HttpRequest whole = reader_->TakeRequest();
  // HTTP/1 needs no places, because it reads a request only after it has answered the one before.
  if (resources_->handler->KeepsOrder(whole))
    whole.write_place = whole.origin.client->QueueWrite(*loop_);
  resources_->loop.Post([self = shared_from_this(), request = std::move(whole)]() mutable {
    self->Begin(std::move(request));
  });
  reader_.reset();
}

void Http2Request::Refuse(const HttpRefusal& refusal) {
  if (stream_ != nullptr) stream_->CountKept(-body_bytes_);
  Write(resources_->Refuse(reader_->request(), refusal));
  reader_.reset();
}

void Http2Request::Write(HttpAnswer piece) {
  if (stream_ == nullptr) return;
  if (piece.head) {
    rpc::Fields fields = SplitFields(piece.head->fields);
    if (piece.end == HttpAnswer::End::kComplete) {
      fields.emplace_back("content-length", std::to_string(piece.body.size()));
    }
    stream_->SendHead(piece.head->status, fields);
  }
  end_ = is_head_ ? HttpAnswer::End::kComplete : piece.end;
  const bool has_body = !is_head_ && !piece.body.empty();
  if (has_body) stream_->SendBody(std::move(piece.body));
  if (end_ == HttpAnswer::End::kComplete) {
    stream_->EndMessages();
  } else if (!has_body) {
    OnSent();
  }
}

void Http2Request::OnSent() {
  if (end_ == HttpAnswer::End::kComplete) return;
  resources_->loop.Post([self = shared_from_this(), is_broken = end_ == HttpAnswer::End::kBroken] {
    if (self->exchange_ == nullptr) return;
    if (is_broken) return self->Abort();
    self->exchange_->OnTaken();
  });
}

void Http2Request::OnClosed() {
  stream_ = nullptr;
  loop_->CancelTimer(body_timer_);
  if (has_begun_) resources_->loop.Post([self = shared_from_this()] { self->End(); });
}

// --- The HTTP server's thread -----------------------------------------------------------------

void Http2Request::Begin(HttpRequest request) {
  resources_->room.FollowBudget();
  if (clients_->is_stopping()) {
    return Send(resources_->Refuse(request, {503, "unavailable", "the node is stopping"}));
  }
  clients_->Add(shared_from_this());
  exchange_ = Exchange::Begin(resources_, std::move(request), this);
}

void Http2Request::Send(HttpAnswer piece) {
  // The exchange limits the memory of all answers but those of probes, and refusals.
  const bool is_limited = exchange_ != nullptr && exchange_->wait() > HttpWait::kQuorum;
  loop_->Post([self = shared_from_this(), is_limited, piece = std::move(piece)]() mutable {
    if (is_limited && piece.head && self->stream_ != nullptr) self->stream_->ExemptUnsent();
    self->Write(std::move(piece));
  });
}

void Http2Request::Abort() {
  loop_->Post([self = shared_from_this()] {
    if (self->stream_ != nullptr) self->stream_->Cancel();
  });
  // The stream may stay for long, if its client reads nothing.
  resources_->loop.Post([self = shared_from_this()] { self->End(); });
}

void Http2Request::End() {
  exchange_.reset();
  clients_->Remove(this);
}

}  // namespace raftkv::server
