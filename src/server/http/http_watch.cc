#include "server/http/http_watch.h"

#include <limits>
#include <string>
#include <utility>

#include "common/errors/wire_texts.h"
#include "rpc.pb.h"
#include "server/api/local_stream.h"
#include "server/http/http_json.h"
#include "server/http/http_target.h"
#include "server/http/long_text.h"
#include "server/http/piece_queue.h"

namespace raftkv::server {
namespace {

using nlohmann::json;

struct WatchQuery {
  KeyRange keys;
  int64_t from = 0;  // revision; 0: the next one
  bool keys_only = false;
};

StatusOr<WatchQuery> ParseWatchQuery(const HttpRequest& request) {
  RAFTKV_ASSIGN_OR_RETURN(const Target target, ParseTarget(request.target));
  RAFTKV_RETURN_IF_ERROR(RefuseUnknownParameters(target, {"key", "prefix", "from", "keys_only"}));
  WatchQuery query;
  query.keys = KeysWithPrefix(TextParameter(target, "prefix"));
  if (target.query.contains("key")) {
    if (target.query.contains("prefix")) return InvalidArgument("give either key or prefix");
    query.keys = {TextParameter(target, "key"), ""};
    if (query.keys.begin.empty()) return InvalidArgument("the key is empty");
  }
  RAFTKV_ASSIGN_OR_RETURN(query.from, NumberParameter(target, "from", 0));
  RAFTKV_ASSIGN_OR_RETURN(query.keys_only, BoolParameter(target, "keys_only"));
  // A browser that connects again sends the URL as before, and this.
  if (const std::string* last = request.Header("last-event-id"); last && !last->empty()) {
    const std::optional<int64_t> id = ReadNumber(*last);
    if (!id || *id == std::numeric_limits<int64_t>::max()) {
      return InvalidArgument("the header Last-Event-ID is no id of an event of this API");
    }
    query.from = *id + 1;
  }
  return query;
}

// --- The text of the stream (https://html.spec.whatwg.org/multipage/server-sent-events.html) -------

// Says where a client goes on that connects again. Without data it is no event for a page.
std::string Position(int64_t revision) { return "id: " + std::to_string(revision) + "\n\n"; }

HttpHead Head(int64_t revision) {
  return {.fields =
              "Content-Type: text/event-stream\r\nCache-Control: no-store\r\n"
              "X-Content-Type-Options: nosniff\r\nX-Accel-Buffering: no\r\n"
              "X-Raftkv-Revision: " +
              std::to_string(revision) + "\r\n",
          .is_unchunked = true};
}

std::string RevisionOpening(int64_t revision) {
  const std::string number = std::to_string(revision);
  return "id: " + number + "\ndata: {\"revision\":" + number + ",\"events\":[";
}

std::string ChangeJson(const mvccpb::Event& event, bool keys_only) {
  const bool is_put = event.type() == mvccpb::Event::PUT;
  json item = KeyJson(event.kv(), /*with_value=*/is_put && !keys_only);
  item["type"] = is_put ? "put" : "delete";
  if (!is_put) {
    item.erase("create_revision");
    item.erase("version");
  }
  return item.dump();
}

// One message for each revision: a client has either all events of a revision, or none of them when
// it goes on behind the last id that it saw.
std::string Messages(const etcdserverpb::WatchResponse& response, bool keys_only) {
  std::string text;
  int64_t revision = 0;
  for (const mvccpb::Event& event : response.events()) {
    if (event.kv().mod_revision() != revision) {
      if (revision != 0) text += "]}\n\n";
      revision = event.kv().mod_revision();
      text += RevisionOpening(revision);
    } else {
      text += ',';
    }
    text += ChangeJson(event, keys_only);
  }
  return text + "]}\n\n";
}

// Returns the end of a watch that failed: an event, or an HTTP error if no head was sent yet.
HttpAnswer LastPiece(const HttpRefusal& reason, bool has_head) {
  if (has_head) return {.body = "event: end\ndata: " + ErrorJson(reason) + "\n\n"};
  return JsonAnswer(reason.status, ErrorJson(reason) + "\n");
}

etcdserverpb::WatchResponse ParseWatchResponse(std::string_view bytes) {
  etcdserverpb::WatchResponse response;
  const bool is_valid = response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  RAFTKV_CHECK(is_valid, "the Watch method answers with something else");
  return response;
}

// If the stream breaks off, the message lacks its empty line, and so clients drop it.
HttpAnswer LargeRevisionPiece(EncodedMessage message, bool keys_only) {
  LongText text([keys_only](std::string_view elements) {
    const etcdserverpb::WatchResponse part = ParseWatchResponse(elements);
    std::string changes;
    for (const mvccpb::Event& event : part.events())
      changes.append(changes.empty() ? "" : ",").append(ChangeJson(event, keys_only));
    return changes;
  });
  const int64_t revision = ParseWatchResponse(std::exchange(message.head, {})).header().revision();
  text.Add(RevisionOpening(revision), std::move(message));
  text.Add("]}\n\n");
  return AnswerInParts(std::move(text), HttpAnswer::End::kMore);
}

HttpRefusal RefusalOfCanceledWatch(const etcdserverpb::WatchResponse& response) {
  const std::string& text = response.cancel_reason();
  const Reason reason = ReasonOfText(text);
  if (reason == Reason::kPermissionDenied) return {403, "permission_denied", text};
  // The query is valid, and errors of logins have known texts. That leaves the limits on watches.
  if (reason == Reason::kNone && response.created())
    return RefusalOf(Status(Code::kResourceExhausted, text));
  return {401, "unauthenticated", text};
}

HttpAnswer PieceOf(const EncodedMessage& message, int64_t from, bool keys_only) {
  if (!message.deferred.empty()) return LargeRevisionPiece(message, keys_only);
  const etcdserverpb::WatchResponse response = ParseWatchResponse(Join(message));
  const int64_t revision = response.header().revision();
  if (response.canceled() && response.compact_revision() == 0) {
    return LastPiece(RefusalOfCanceledWatch(response), /*has_head=*/!response.created());
  }
  if (response.canceled()) {
    // The client has missed events. If it comes back by itself, it is refused.
    const json data{{"compact_revision", response.compact_revision()}};
    return {.body = "event: compacted\ndata: " + data.dump() + "\n\n"};
  }
  if (response.created()) {
    return {.head = Head(revision),
            .body = Position(from > 0 ? from - 1 : revision),
            .end = HttpAnswer::End::kMore};
  }
  return {.body = response.events().empty() ? Position(revision) : Messages(response, keys_only),
          .end = HttpAnswer::End::kMore};
}

// --- The stream -------------------------------------------------------------------------------

void EndWatchStream(PieceQueue* pieces, const Status& status) {
  pieces->Push([reason = RefusalOf(status)](bool is_first) { return LastPiece(reason, !is_first); },
               /*is_quick=*/false);
}

// The connection's end of a watch.
class HttpWatch final : public HttpStream {
 public:
  HttpWatch(NodeApi* api, const WatchQuery& query, const RequestContext& context, OnPiece on_piece)
      : pieces_(std::make_shared<PieceQueue>(std::move(on_piece))),
        call_(LocalStream::Start(
            api->local_events(), *FindMethod(api->methods(), "/etcdserverpb.Watch/Watch"), context,
            [pieces = pieces_, from = query.from,
             keys_only = query.keys_only](EncodedMessage message) {
              pieces->Push([from, keys_only, message = std::move(message)](
                               bool) { return PieceOf(message, from, keys_only); },
                           /*is_quick=*/false);
            },
            [pieces = pieces_](const Status& status) { EndWatchStream(pieces.get(), status); })) {
    Create(api->methods(), query, context);
  }
  ~HttpWatch() override {
    pieces_->Leave();
    call_->Cancel();
  }

  void Next() override {
    pieces_->Next();
    call_->Next();
  }

  // Asks how far the watch has come, so that a client of quiet keys does not fall behind the compact
  // revision.
  std::string Heartbeat() override {
    etcdserverpb::WatchRequest request;
    request.mutable_progress_request();
    call_->Send(request);
    return ":\n\n";
  }

 private:
  void Create(const Methods& methods, const WatchQuery& query, const RequestContext& context) {
    etcdserverpb::WatchRequest request;
    auto* create = request.mutable_create_request();
    create->set_key(query.keys.begin);
    create->set_range_end(query.keys.end);
    create->set_start_revision(query.from);
    if (query.from == 0) return call_->Send(request);
    // A watch tells only later that its first revision is gone. A browser would connect again for
    // ever then; after an error it does not.
    etcdserverpb::RangeRequest range;
    range.set_key(query.keys.begin);
    range.set_revision(query.from);
    range.set_serializable(true);
    range.set_keys_only(true);
    Call<etcdserverpb::RangeResponse>(
        methods, "/etcdserverpb.KV/Range", std::move(range), context,
        [pieces = pieces_, call = call_, request](const Status& status, auto&&) {
          if (status.ok() || status.reason() == Reason::kFutureRevision) return call->Send(request);
          EndWatchStream(pieces.get(), status);
        });
  }

  const std::shared_ptr<PieceQueue> pieces_;
  const std::shared_ptr<LocalStream> call_;
};

}  // namespace

std::optional<HttpRefusal> CheckHttpWatch(const HttpRequest& head) {
  if (head.method != "GET") return HttpRefusal{405, "method_not_allowed", "watch with GET"};
  const std::string* const length = head.Header("content-length");
  if ((length != nullptr && *length != "0") || head.Header("transfer-encoding") != nullptr) {
    return RefusalOf(InvalidArgument("send no body to watch"));
  }
  if (const auto query = ParseWatchQuery(head); !query.ok()) return RefusalOf(query.status());
  return std::nullopt;
}

std::unique_ptr<HttpStream> StartHttpWatch(NodeApi* api, const HttpRequest& request,
                                           HttpStream::OnPiece on_piece) {
  return std::make_unique<HttpWatch>(api, *ParseWatchQuery(request), CallerOf(request),
                                     std::move(on_piece));
}

}  // namespace raftkv::server
