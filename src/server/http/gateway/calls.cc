#include "server/http/gateway/calls.h"

#include <google/protobuf/descriptor.h>

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/check.h"
#include "common/etcd_errors.h"
#include "server/api/local_stream.h"
#include "server/http/gateway/long_json.h"
#include "server/http/gateway/messages.h"
#include "server/http/json_request.h"
#include "server/http/piece_queue.h"
#include "server/http/wire/websocket.h"

namespace raftkv::server {
namespace {

using google::protobuf::Message;

const google::protobuf::MethodDescriptor* DescriptorOf(const Method& method) {
  std::string name(method.path.substr(1));
  name.replace(name.find('/'), 1, ".");
  const auto* const described =
      google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  RAFTKV_CHECK(described != nullptr, "no such method: " + name);
  return described;
}

std::unique_ptr<Message> NewMessage(const google::protobuf::Descriptor* type) {
  return std::unique_ptr<Message>(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

std::string JsonLine(std::string_view field, std::string text) {
  text.insert(0, "{\"" + std::string(field) + "\":").append("}\n");
  return text;
}

HttpAnswer LinePiece(std::string line, HttpAnswer::End end, bool is_first) {
  HttpAnswer piece{.body = std::move(line), .end = end};
  if (!is_first) return piece;
  // Without that header, nginx would hold events back until its buffer is full.
  piece.head = HttpHead{200, std::string(kJsonFields) + "X-Accel-Buffering: no\r\n"};
  return piece;
}

// Turns the answers and the end of a call into pieces of an HTTP answer.
class AnswerQueue final : public PieceQueue {
 public:
  // `in_lines`: any number of messages may come.
  AnswerQueue(HttpStream::OnPiece on_piece, bool in_lines)
      : PieceQueue(std::move(on_piece)), in_lines_(in_lines) {}

  void Add(std::function<std::string()> to_json, bool is_quick) {
    auto make = [in_lines = in_lines_, to_json = std::move(to_json)](bool is_first) {
      if (!in_lines) return JsonAnswer(200, to_json());
      return LinePiece(JsonLine("result", to_json()), HttpAnswer::End::kMore, is_first);
    };
    Push(std::move(make), is_quick);
  }

  // Adds a WatchResponse with deferred events. It is never the first message of its stream.
  void AddLarge(EncodedMessage events) {
    auto make = [events = std::move(events)](bool) {
      return MessageInParts(EventsAsJsonLine(events), [](const Status& status) {
        return HttpAnswer{.body = JsonLine("error", GatewayStreamError(status))};
      });
    };
    Push(std::move(make), /*is_quick=*/false);
  }

  // Does nothing for an OK status if the one answer that there was has said it all.
  void End(const Status& status) {
    if (status.ok() && !in_lines_) return;
    auto make = [in_lines = in_lines_, status](bool is_first) {
      if (!status.ok() && (is_first || !in_lines)) return GatewayErrorAnswer(status);
      return LinePiece(status.ok() ? "" : JsonLine("error", GatewayStreamError(status)),
                       HttpAnswer::End::kComplete, is_first);
    };
    Push(std::move(make), /*is_quick=*/true);
  }

 private:
  const bool in_lines_;
};

// A call of a method with one request. It deletes itself when the method has finished.
class QueuedCall final : public ServerCall {
 public:
  QueuedCall(std::shared_ptr<AnswerQueue> answers, const Method& method, const std::string* body,
             std::shared_ptr<const std::atomic<bool>> client_left)
      : ServerCall(method.cost),
        answers_(std::move(answers)),
        streams_(method.streams),
        body_(body),
        client_left_(std::move(client_left)) {}

  bool Read(Message* request) override {
    malformed_ = ParseJsonRequest(body_->empty() ? "{}" : *body_, request, &memory);
    return malformed_.ok();
  }
  // Blocks the method's thread, as for a backup.
  bool Write(const Message& response) override {
    answers_->Add([text = ToJson(response)] { return text; }, /*is_quick=*/true);
    return answers_->WaitUntilTaken();
  }

 private:
  void OnFinish(const Status& status, AnyResponse* response) override {
    if (status.ok() && malformed_.ok() && !streams_) {
      const bool is_quick = response->Measure() <= kQuickJsonBytesMax &&
                            (response->keys() == nullptr || !response->keys()->has_spilled());
      answers_->Push(AnswerLater(response), is_quick);
    }
    answers_->End(malformed_.ok() ? status : malformed_);
    delete this;
  }

  const std::shared_ptr<AnswerQueue> answers_;
  const bool streams_;
  const std::string* const body_;  // valid only while Method::serve runs
  const std::shared_ptr<const std::atomic<bool>> client_left_;  // `context` points to it
  Status malformed_;
};

class GatewayCall final : public HttpStream {
 public:
  GatewayCall(NodeApi* api, const Method& method, const HttpRequest& request, OnPiece on_piece)
      : api_(api),
        method_(method),
        described_(method.serve_stream ? DescriptorOf(method) : nullptr),
        holder_(request.origin.holder()),
        client_left_(request.client_left),
        answers_(std::make_shared<AnswerQueue>(std::move(on_piece), method.streams)) {
    StatusOr<RequestContext> context = ContextOf(request);
    if (!context.ok()) {
      answers_->End(context.status());
      return;
    }
    memory_.SetHolder(holder_);
    context_ = std::make_unique<RequestContext>(*std::move(context));
    if (!request.wants_websocket) {
      Start(request.body, /*more_follows=*/false);
      return;
    }
    const HttpAnswer opening{
        .head = AcceptWebSocket(request), .body = "", .end = HttpAnswer::End::kMore};
    answers_->Push([opening](bool) { return opening; }, /*is_quick=*/true);
  }
  ~GatewayCall() override {
    answers_->Leave();
    if (stream_ != nullptr) stream_->Cancel();
  }

  void Next() override {
    answers_->Next();
    if (stream_ != nullptr) stream_->Next();
  }

  void Receive(const std::string& message) override {
    const bool takes_more = described_ != nullptr && described_->client_streaming();
    if (context_ != nullptr) return Start(message, takes_more);
    if (!takes_more || stream_ == nullptr) return;
    const Status room = api_->admission().AdmitUnreadRequests(stream_->unread_bytes(), holder_);
    if (!room.ok()) return Fail(room);
    const StatusOr<Requests> requests = Parse(message, /*may_be_none=*/true);
    if (!requests.ok()) return Fail(requests.status());
    for (const auto& request : *requests) stream_->Send(*request);
  }

 private:
  using Requests = std::vector<std::unique_ptr<Message>>;

  void Start(const std::string& body, bool more_follows) {
    RequestContext context = std::move(*std::exchange(context_, nullptr));
    if (described_ == nullptr) {
      auto* call = new QueuedCall(answers_, method_, &body, client_left_);
      call->context = std::move(context);
      call->context.client_left = client_left_.get();
      if (call->context.client != nullptr) call->memory.SetHolder(call->context.client->holder());
      method_.serve(call);
      return;
    }
    const StatusOr<Requests> requests = Parse(body, /*may_be_none=*/more_follows);
    if (!requests.ok()) return Fail(requests.status());
    stream_ = LocalStream::Start(
        api_->local_events(), method_, std::move(context),
        [answers = answers_, type = described_->output_type()](EncodedMessage message) {
          if (!message.deferred.empty()) return answers->AddLarge(std::move(message));
          // A renewal must not wait behind the events of many watches.
          const bool is_quick = type->name() == "LeaseKeepAliveResponse";
          answers->Add(ToJsonLater(type, Join(std::move(message))), is_quick);
        },
        [answers = answers_](const Status& end) { answers->End(end); });
    for (const auto& request : *requests) stream_->Send(*request);
    if (!more_follows) stream_->EndRequests();
  }

  static std::function<std::string()> ToJsonLater(const google::protobuf::Descriptor* type,
                                                  std::string message) {
    return [type, message = std::move(message)]() mutable {
      const std::unique_ptr<Message> response = NewMessage(type);
      RAFTKV_CHECK(response->ParseFromString(message), "an answer of another type");
      // Base64 takes a third more. Many watchers may be here at once, so free the bytes now.
      const size_t expected_bytes = std::exchange(message, {}).size() / 8 * 11 + 256;
      return ToJson(*response, expected_bytes);
    };
  }

  StatusOr<Requests> Parse(const std::string& text, bool may_be_none) {
    RAFTKV_ASSIGN_OR_RETURN(std::vector<std::string> values, SplitJson(text));
    if (values.empty() && !may_be_none) values.emplace_back("{}");
    if (values.size() > 1 && !described_->client_streaming()) {
      return InvalidArgument("raftkv: this call takes one request, but the body holds several");
    }
    Requests requests;
    if (!memory_.Open()) return ErrTooManyRequests();
    MemoryHold earlier(method_.cost.budget, MemoryBudget::kRequests);
    size_t earlier_bytes = 0;
    for (const std::string& value : values) {
      if (!requests.empty()) earlier_bytes += requests.back()->SpaceUsedLong();
      if (earlier_bytes > MemoryBudget::kSmallBytes && !earlier.TryResize(earlier_bytes))
        return ErrTooManyRequests();
      requests.push_back(NewMessage(described_->input_type()));
      Status parsed = ParseJsonRequest(value, requests.back().get(), &memory_);
      memory_.ReleaseRequest();
      if (!parsed.ok()) return parsed;
    }
    return requests;
  }

  // Sends the error as the last piece. What the method answers afterwards is never asked for.
  void Fail(const Status& status) {
    answers_->End(status);
    if (stream_ != nullptr) std::exchange(stream_, nullptr)->Cancel();
  }

  NodeApi* const api_;
  const Method& method_;
  const google::protobuf::MethodDescriptor* const described_;  // null for Method::serve
  const Holder holder_;
  const std::shared_ptr<const std::atomic<bool>> client_left_;
  const std::shared_ptr<AnswerQueue> answers_;
  std::unique_ptr<RequestContext> context_;  // until the method is called
  CallMemory memory_{method_.cost};          // for `stream_`
  std::shared_ptr<LocalStream> stream_;
};

}  // namespace

std::unique_ptr<HttpStream> StartGatewayCall(NodeApi* api, const Method& method,
                                             const HttpRequest& request,
                                             HttpStream::OnPiece on_piece) {
  return std::make_unique<GatewayCall>(api, method, request, std::move(on_piece));
}

}  // namespace raftkv::server
