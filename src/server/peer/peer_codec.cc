#include "server/peer/peer_codec.h"

#include <google/protobuf/io/coded_stream.h>

#include <limits>
#include <string>
#include <string_view>
#include <utility>

namespace raftkv::server {
namespace {

using google::protobuf::io::CodedOutputStream;

void Encode(LogPosition position, peer::v1::LogPosition* out) {
  out->set_index(position.index.value());
  out->set_term(position.term.value());
}

LogPosition Decode(const peer::v1::LogPosition& in) { return {Index(in.index()), Term(in.term())}; }

struct BodyEncoder {
  peer::v1::Frame* frame;

  void operator()(const raft::VoteRequest& m) const {
    auto* out = frame->mutable_vote_request();
    out->set_pre_vote(m.pre_vote);
    out->set_leadership_transfer(m.leadership_transfer);
    out->set_leader_is_gone(m.leader_is_gone);
    Encode(m.last, out->mutable_last());
  }
  void operator()(const raft::VoteResponse& m) const {
    auto* out = frame->mutable_vote_response();
    out->set_pre_vote(m.pre_vote);
    out->set_granted(m.granted);
  }
  // Without the entries: see AppendEntries.
  void operator()(const raft::AppendRequest& m) const {
    frame->set_takes_bound_writes(true);
    auto* out = frame->mutable_append_request();
    Encode(m.previous, out->mutable_previous());
    out->set_commit(m.commit.value());
    Encode(m.counted, out->mutable_counted());
    out->set_heard_run(m.heard_run);
  }
  void operator()(const raft::AppendResponse& m) const {
    auto* out = frame->mutable_append_response();
    out->set_rejected(m.rejected);
    out->set_match(m.match.value());
    out->set_rejected_previous(m.rejected_previous.value());
    Encode(m.hint, out->mutable_hint());
    out->set_run(m.run);
  }
  void operator()(const raft::Heartbeat& m) const {
    frame->set_takes_bound_writes(true);
    auto* out = frame->mutable_heartbeat();
    out->set_commit(m.commit.value());
    out->set_read_round(m.read_round);
    out->set_held_by_all(m.held_by_all.value());
    Encode(m.counted, out->mutable_counted());
    out->set_heard_run(m.heard_run);
  }
  void operator()(const raft::HeartbeatResponse& m) const {
    auto* out = frame->mutable_heartbeat_response();
    out->set_read_round(m.read_round);
    out->set_run(m.run);
    out->set_wants_lineage(m.wants_lineage);
  }
  void operator()(const raft::TimeoutNow&) const { frame->mutable_timeout_now(); }
  void operator()(const raft::ReadIndexRequest& m) const {
    frame->mutable_read_index_request()->set_token(m.token);
  }
  void operator()(const raft::ReadIndexResponse& m) const {
    auto* out = frame->mutable_read_index_response();
    out->set_token(m.token);
    out->set_index(m.index.value());
  }
  // It never crosses the network (src/raft/message.h); an empty frame is refused by the receiver.
  void operator()(const raft::InstallSnapshot&) const {}
};

// Adds to an encoded message. Large payloads are referred to, not copied.
class BatchWriter {
 public:
  explicit BatchWriter(EncodedMessage* batch) : batch_(batch) {}
  ~BatchWriter() { EndPiece(); }

  void Add(std::string_view bytes) { (batch_->rest.empty() ? batch_->head : piece_) += bytes; }
  void AddVarint(uint64_t value) {
    uint8_t bytes[10];
    const uint8_t* end = CodedOutputStream::WriteVarint64ToArray(value, bytes);
    Add({reinterpret_cast<const char*>(bytes), static_cast<size_t>(end - bytes)});
  }
  void AddPayload(const Payload& payload) {
    if (payload->size() < kSharedMin) {
      Add(*payload);
      return;
    }
    EndPiece();
    batch_->rest.push_back(payload);
  }

 private:
  static constexpr size_t kSharedMin = 8 << 10;

  void EndPiece() {
    if (piece_.empty()) return;
    batch_->rest.push_back(std::make_shared<const std::string>(std::move(piece_)));
    piece_.clear();
  }

  EncodedMessage* const batch_;
  std::string piece_;  // of what follows a large payload
};

// Returns the number that begins a field with a length. It takes one byte for fields below 16.
constexpr uint32_t Tag(int field) { return static_cast<uint32_t>(field << 3 | 2); }

size_t VarintSize(uint64_t value) { return CodedOutputStream::VarintSize64(value); }
size_t SizeWithLength(size_t size) { return 1 + VarintSize(size) + size; }

// Encodes a LogEntry, with the fields in their order and without those that are 0.
class EntryEncoder {
 public:
  explicit EntryEncoder(const Entry& entry)
      : entry_(entry),
        kind_(static_cast<uint64_t>(entry.kind)),
        payload_bytes_(entry.payload ? entry.payload->size() : 0) {
    size_ = 1 + VarintSize(entry.term.value());
    if (kind_ != 0) size_ += 1 + VarintSize(kind_);
    if (payload_bytes_ != 0) size_ += SizeWithLength(payload_bytes_);
  }
  // Returns the size together with the field's tag and length.
  size_t size() const { return SizeWithLength(size_); }
  void AddTo(BatchWriter* out) const {
    out->AddVarint(Tag(peer::v1::AppendRequest::kEntriesFieldNumber));
    out->AddVarint(size_);
    out->AddVarint(peer::v1::LogEntry::kTermFieldNumber << 3);
    out->AddVarint(entry_.term.value());
    if (kind_ != 0) {
      out->AddVarint(peer::v1::LogEntry::kKindFieldNumber << 3);
      out->AddVarint(kind_);
    }
    if (payload_bytes_ == 0) return;
    out->AddVarint(Tag(peer::v1::LogEntry::kPayloadFieldNumber));
    out->AddVarint(payload_bytes_);
    out->AddPayload(entry_.payload);
  }

 private:
  const Entry& entry_;
  const uint64_t kind_;
  const size_t payload_bytes_;
  size_t size_;
};

StatusOr<raft::AppendRequest> DecodeAppend(peer::v1::AppendRequest* in) {
  raft::AppendRequest out;
  out.previous = Decode(in->previous());
  out.commit = Index(in->commit());
  out.counted = Decode(in->counted());
  out.heard_run = in->heard_run();
  const uint64_t indexes_left = std::numeric_limits<uint64_t>::max() - out.previous.index.value();
  if (static_cast<uint64_t>(in->entries_size()) > indexes_left) {
    return Status(Code::kInvalidArgument, "the entries' indexes would wrap");
  }
  out.entries.reserve(in->entries_size());
  Index index = out.previous.index;
  Term term = out.previous.term;
  for (auto& e : *in->mutable_entries()) {
    ++index;
    if (e.term() < term.value() || e.term() == 0) {
      return Status(Code::kInvalidArgument, "entry " + std::to_string(index.value()) +
                                                " has a term below its predecessor's");
    }
    term = Term(e.term());
    if (e.kind() > static_cast<uint32_t>(EntryKind::kConfig)) {
      return Status(Code::kInvalidArgument, "entry " + std::to_string(index.value()) +
                                                " is of unknown kind " + std::to_string(e.kind()));
    }
    Payload payload;
    if (!e.payload().empty()) {
      payload = std::make_shared<const std::string>(std::move(*e.mutable_payload()));
    }
    out.entries.push_back({index, term, static_cast<EntryKind>(e.kind()), std::move(payload)});
  }
  return out;
}

}  // namespace

void EncodeFrame(const peer::v1::Frame& frame, EncodedMessage* batch) {
  BatchWriter out(batch);
  out.AddVarint(Tag(peer::v1::FrameBatch::kFramesFieldNumber));
  out.AddVarint(frame.ByteSizeLong());
  out.Add(frame.SerializeAsString());
}

void EncodeForward(std::vector<std::string> commands, EncodedMessage* batch, Term bound_to) {
  peer::v1::Frame head;
  head.set_term(bound_to.value());
  constexpr uint32_t kPayloadTag = Tag(peer::v1::Forward::kBoundPayloadsFieldNumber);
  size_t bytes = 0;
  for (const std::string& command : commands) bytes += SizeWithLength(command.size());
  BatchWriter out(batch);
  out.AddVarint(Tag(peer::v1::FrameBatch::kFramesFieldNumber));
  constexpr uint32_t kForwardTag = Tag(peer::v1::Frame::kForwardFieldNumber);
  out.AddVarint(head.ByteSizeLong() + VarintSize(kForwardTag) + VarintSize(bytes) + bytes);
  out.Add(head.SerializeAsString());
  out.AddVarint(kForwardTag);
  out.AddVarint(bytes);
  for (std::string& command : commands) {
    out.AddVarint(kPayloadTag);
    out.AddVarint(command.size());
    out.AddPayload(std::make_shared<const std::string>(std::move(command)));
  }
}

// Protobuf would copy each payload, once for each follower. In its encoding the fields of a message
// may come in any order, and the parts of one that comes twice are put together: so the entries are
// added as a second append_request.
void EncodeMessage(const raft::Message& message, EncodedMessage* batch) {
  peer::v1::Frame frame;
  frame.set_term(message.term.value());
  frame.set_term_id(message.term_id);
  if (!message.outline.lineage.empty()) frame.set_outline(message.outline.Encode());
  std::visit(BodyEncoder{&frame}, message.body);
  const auto* append = std::get_if<raft::AppendRequest>(&message.body);
  if (append == nullptr || append->entries.empty()) {
    EncodeFrame(frame, batch);
    return;
  }
  size_t entries_bytes = 0;
  for (const Entry& entry : append->entries) entries_bytes += EntryEncoder(entry).size();
  BatchWriter out(batch);
  out.AddVarint(Tag(peer::v1::FrameBatch::kFramesFieldNumber));
  out.AddVarint(frame.ByteSizeLong() + SizeWithLength(entries_bytes));
  out.Add(frame.SerializeAsString());
  out.AddVarint(Tag(peer::v1::Frame::kAppendRequestFieldNumber));
  out.AddVarint(entries_bytes);
  for (const Entry& entry : append->entries) EntryEncoder(entry).AddTo(&out);
}

StatusOr<raft::Message> DecodeMessage(NodeId from, NodeId to, peer::v1::Frame* frame) {
  raft::Message message{from,
                        to,
                        Term(frame->term()),
                        raft::TimeoutNow{},
                        frame->term_id(),
                        raft::LogOutline::Decode(frame->outline())};
  using Frame = peer::v1::Frame;
  switch (frame->body_case()) {
    case Frame::kVoteRequest: {
      const auto& in = frame->vote_request();
      message.body = raft::VoteRequest{in.pre_vote(), in.leadership_transfer(), Decode(in.last()),
                                       in.leader_is_gone()};
      return message;
    }
    case Frame::kVoteResponse:
      message.body =
          raft::VoteResponse{frame->vote_response().pre_vote(), frame->vote_response().granted()};
      return message;
    case Frame::kAppendRequest: {
      RAFTKV_ASSIGN_OR_RETURN(message.body, DecodeAppend(frame->mutable_append_request()));
      return message;
    }
    case Frame::kAppendResponse: {
      const auto& in = frame->append_response();
      message.body =
          raft::AppendResponse{in.rejected(), Index(in.match()), Index(in.rejected_previous()),
                               Decode(in.hint()), in.run()};
      return message;
    }
    case Frame::kHeartbeat: {
      const auto& in = frame->heartbeat();
      message.body = raft::Heartbeat{Index(in.commit()), in.read_round(), Decode(in.counted()),
                                     in.heard_run(), Index(in.held_by_all())};
      return message;
    }
    case Frame::kHeartbeatResponse: {
      const auto& in = frame->heartbeat_response();
      message.body = raft::HeartbeatResponse{in.read_round(), in.run(), in.wants_lineage()};
      return message;
    }
    case Frame::kTimeoutNow:
      return message;
    case Frame::kReadIndexRequest:
      message.body = raft::ReadIndexRequest{frame->read_index_request().token()};
      return message;
    case Frame::kReadIndexResponse:
      message.body = raft::ReadIndexResponse{frame->read_index_response().token(),
                                             Index(frame->read_index_response().index())};
      return message;
    case Frame::kForward:
    case Frame::kForwardRefused:
    case Frame::kLeaseQuestions:
    case Frame::kLeaseAnswers:
    case Frame::BODY_NOT_SET:
      break;
  }
  return Status(Code::kInvalidArgument, "a peer frame without a Raft message");
}

}  // namespace raftkv::server
