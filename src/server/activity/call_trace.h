// Notes what one call was about and where its time went, because its request is gone when it ends.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "rpc.pb.h"
#include "server/activity/traffic.h"

namespace raftkv::server {

class ActivityRecorder;

// docs/operate/investigate.md explains each.
enum class Phase : uint8_t { kOther, kCommit, kApply, kReadIndex, kQueue, kRead };
inline constexpr std::array<const char*, 6> kPhaseNames = {"other",      "commit", "apply",
                                                           "read_index", "queue",  "read"};

// Every call pays for this, so it is small, and allocates only for transactions and long keys. Only the thread that is working on
// the call may use it.
class CallTrace {
 public:
  using Clock = std::chrono::steady_clock;

  // `path` is a literal. A trace that has not begun is not recorded.
  void Begin(ActivityRecorder* recorder, std::string_view path, Clock::time_point start) {
    recorder_ = recorder;
    path_ = path;
    start_ = phase_start_ = start;
  }
  template <typename Request>
  void SetRequest(const Request& request) {
    if (request_bytes_ == 0) request_bytes_ = request.ByteSizeLong();
    Note(request);
  }
  // Saves measuring the request, if the front end knows its size.
  void SetRequestBytes(size_t bytes) { request_bytes_ = bytes; }

  void Enter(Phase phase, Clock::time_point now = Clock::now()) {
    spent_[static_cast<size_t>(phase_)] += now - phase_start_;
    phase_ = phase;
    phase_start_ = now;
  }

  size_t request_bytes() const { return request_bytes_; }
  ActivityRecorder* recorder() const { return recorder_; }

 private:
  friend class ActivityRecorder;
  enum class Kind : uint8_t { kOther, kRead, kWrite, kTxn, kGrant };

  static constexpr size_t kKeyBytesMax = kTrafficPrefixBytesMax + 32;

  // What a transaction does below one prefix, in its branches for failure and for success.
  struct TxnPart {
    std::string prefix;
    std::array<Traffic, 2> branches;
  };

  void Note(const google::protobuf::Message& /*request*/) {}
  void Note(const etcdserverpb::LeaseGrantRequest& /*request*/) { kind_ = Kind::kGrant; }
  void Note(const etcdserverpb::PutRequest& request) { NoteKeys(Kind::kWrite, request.key(), ""); }
  void Note(const etcdserverpb::RangeRequest& request) {
    NoteKeys(Kind::kRead, request.key(), request.range_end());
  }
  void Note(const etcdserverpb::DeleteRangeRequest& request) {
    NoteKeys(Kind::kWrite, request.key(), request.range_end());
  }
  void Note(const etcdserverpb::TxnRequest& request);
  void NoteKeys(Kind kind, std::string_view key, std::string_view range_end) {
    kind_ = kind;
    key_bytes_ = static_cast<uint16_t>(std::min(key.size(), kKeyBytesMax));
    end_bytes_ = static_cast<uint16_t>(std::min(range_end.size(), kKeyBytesMax));
    char* kept = short_keys_.data();
    if (const size_t bytes = key_bytes_ + end_bytes_; bytes > short_keys_.size()) {
      long_keys_ = std::make_unique<char[]>(bytes);
      kept = long_keys_.get();
    }
    key.copy(kept, key_bytes_);
    range_end.copy(kept + key_bytes_, end_bytes_);
  }
  std::string_view kept_key() const {
    return {long_keys_ != nullptr ? long_keys_.get() : short_keys_.data(), key_bytes_};
  }
  std::string_view kept_end() const { return {kept_key().data() + key_bytes_, end_bytes_}; }
  bool may_be_cut() const { return std::max(key_bytes_, end_bytes_) == kKeyBytesMax; }
  void NoteOperation(const etcdserverpb::RequestOp& op, bool on_success);
  Traffic& PartFor(std::string_view key, std::string_view range_end, bool on_success);

  Clock::duration spent(Phase phase) const { return spent_[static_cast<size_t>(phase)]; }

  ActivityRecorder* recorder_ = nullptr;
  std::string_view path_;
  size_t request_bytes_ = 0;
  Kind kind_ = Kind::kOther;
  Phase phase_ = Phase::kOther;
  uint16_t key_bytes_ = 0;
  uint16_t end_bytes_ = 0;
  Clock::time_point start_;
  Clock::time_point phase_start_;
  std::array<Clock::duration, kPhaseNames.size()> spent_{};
  std::vector<TxnPart> txn_parts_;
  // One of these has the beginnings of the key and of the range's end.
  std::array<char, 88> short_keys_;
  std::unique_ptr<char[]> long_keys_;
};

// Calls that the member makes for itself have no trace.
inline void EnterPhase(CallTrace* trace, Phase phase) {
  if (trace != nullptr) trace->Enter(phase);
}

}  // namespace raftkv::server
