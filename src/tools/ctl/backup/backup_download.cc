#include "tools/ctl/backup/backup_download.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <thread>
#include <utility>

#include "rpc.grpc.pb.h"
#include "tools/support/progress.h"

namespace raftkv::tools::ctl {
namespace {

// Resuming is tried for as long as the transfer has run so far, within these bounds. The upper one is
// more than a member needs to notice a dead connection (server/grpc/stall_timer.h).
constexpr auto kResumePatienceMin = std::chrono::seconds(5);
constexpr auto kResumePatienceMax = std::chrono::seconds(60);
constexpr auto kResumePause = std::chrono::milliseconds(500);

class OutputFile final : public BackupTarget {
 public:
  explicit OutputFile(NewFile* file) : file_(file) {}

  const Status& status() const override { return status_; }
  void Write(std::string_view bytes) override {
    if (status_.ok()) status_ = file_->Write(bytes);
  }
  void Truncate(uint64_t size) override {
    if (status_.ok()) status_ = file_->Truncate(static_cast<off_t>(size));
  }

 private:
  NewFile* const file_;
  Status status_;
};

class Downloader {
 public:
  Downloader(BackupTarget* target, std::string name, bool accepts_warning, bool wants_etcd_format)
      : name_(std::move(name)),
        accepts_warning_(accepts_warning),
        wants_etcd_format_(wants_etcd_format),
        target_(target) {
    Forget();
  }

  // Makes the next call ask for a new backup.
  void Forget() {
    reader_ = std::make_unique<store::SnapshotFileReader>(name_, nullptr);
    reader_->AcceptQuickDigest();
    warning_.clear();
    is_resumable_ = false;
    is_etcd_format_.reset();
  }

  // Makes one call, which asks for everything after the last whole chunk if the member can do that.
  grpc::Status Fetch(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    etcdserverpb::SnapshotRequest request;
    request.set_resumable(true);  // which asks for raftkv's format, unless etcd_format is set
    request.set_quick_digest(true);
    request.set_etcd_format(wants_etcd_format_);
    const bool is_new = !is_resumable_ || chunks() == 0;
    if (is_new) {
      Forget();
    } else {
      request.set_resume_id(reader_->check().header().id);
      request.set_resume_chunk(chunks());
    }
    const uint64_t kept_bytes = reader_->DropPartialChunk();
    target_->Truncate(kept_bytes);
    progress_.Set(kept_bytes);
    etcdserverpb::Maintenance::Stub stub(channel);
    const auto stream = stub.Snapshot(context, request);
    etcdserverpb::SnapshotResponse part;
    while (GoesOn() && stream->Read(&part)) {
      is_resumable_ = is_resumable_ || part.resumable();
      // A later call's warning is about the member's state then, not about this backup.
      if (is_new && !part.warning().empty()) warning_ = part.warning();
      if (!GoesOn()) break;
      target_->Write(part.blob());
      progress_.Add(part.blob().size());
      // A bbolt file begins with the number of its first page.
      if (!is_etcd_format_ && !part.blob().empty()) is_etcd_format_ = part.blob().front() == '\0';
      if (is_etcd_format_ != true) {
        const uint64_t before = chunks();
        damage_ = reader_->Add(part.blob());
        // A chunk has ended within this part, so no later call asks for anything before the part.
        if (damage_.ok() && chunks() > before) target_->Settle(part.blob().size());
      } else {
        target_->Settle(0);
      }
    }
    if (!GoesOn()) context->TryCancel();
    const grpc::Status status = stream->Finish();
    return damage_.ok() ? status : grpc::Status::OK;
  }

  uint64_t chunks() const { return reader_->check().next_chunk(); }

  bool CanResumeAfter(const CallResult& call) const {
    // A member is busy while it has not noticed that the former call is dead, and ends a call that
    // has stalled.
    const bool may_pass = call.code == grpc::StatusCode::UNAVAILABLE ||
                          call.code == grpc::StatusCode::RESOURCE_EXHAUSTED ||
                          call.code == grpc::StatusCode::DEADLINE_EXCEEDED;
    return may_pass && is_resumable_ && chunks() > 1 && GoesOn();
  }

  Download Finish(CallResult call) {
    const bool is_etcd_format = is_etcd_format_ == true;
    StatusOr<store::SnapshotFileInfo> info = store::SnapshotFileInfo();
    if (!is_etcd_format) info = CheckAndWriteDigest();
    return {std::move(call), target_->status(), warning_, std::move(info), is_etcd_format};
  }

 private:
  // A file ends with its SHA-256, whichever digest the member has sent.
  StatusOr<store::SnapshotFileInfo> CheckAndWriteDigest() {
    RAFTKV_RETURN_IF_ERROR(damage_);
    RAFTKV_ASSIGN_OR_RETURN(store::SnapshotFileInfo info, reader_->Finish());
    target_->Truncate(info.bytes - info.digest.size());
    target_->Write(info.digest);
    return info;
  }

  bool GoesOn() const {
    return target_->status().ok() && damage_.ok() && (accepts_warning_ || warning_.empty());
  }

  const std::string name_;
  const bool accepts_warning_;
  const bool wants_etcd_format_;
  BackupTarget* const target_;
  Progress progress_{"fetching the snapshot", Progress::kBytes};
  std::unique_ptr<store::SnapshotFileReader> reader_;
  Status damage_;
  std::string warning_;
  bool is_resumable_ = false;
  std::optional<bool> is_etcd_format_;  // known from the first byte on
};

}  // namespace

Download DownloadBackup(Client* client, const std::string& endpoint, NewFile* file,
                        bool accepts_warning, bool wants_etcd_format, std::ostream* err) {
  OutputFile target(file);
  return DownloadBackupTo(client, endpoint, &target, file->path(), accepts_warning,
                          wants_etcd_format, err);
}

Download DownloadBackupTo(Client* client, const std::string& endpoint, BackupTarget* target,
                          const std::string& name, bool accepts_warning, bool wants_etcd_format,
                          std::ostream* err) {
  using std::chrono::steady_clock;
  Downloader downloader(target, name, accepts_warning, wants_etcd_format);
  const steady_clock::time_point start = steady_clock::now();
  steady_clock::time_point give_up_at;
  bool has_begun_again = false;
  for (;;) {
    const uint64_t before = downloader.chunks();
    CallResult call = client->Stream(endpoint, std::bind_front(&Downloader::Fetch, &downloader));
    const auto say = [&](const char* next) {
      *err << "raftkvctl: snapshot save: " << endpoint << ": " << call.error << next << "\n";
    };
    if (call.code == grpc::StatusCode::NOT_FOUND && !std::exchange(has_begun_again, true)) {
      say("; beginning again");
      downloader.Forget();
      continue;
    }
    if (!downloader.CanResumeAfter(call)) return downloader.Finish(std::move(call));
    const steady_clock::time_point now = steady_clock::now();
    if (downloader.chunks() > before) {
      say("; trying to go on where it broke");
      give_up_at = now + std::clamp<steady_clock::duration>(now - start, kResumePatienceMin,
                                                            kResumePatienceMax);
    }
    if (now >= give_up_at) return downloader.Finish(std::move(call));
    std::this_thread::sleep_for(kResumePause);
  }
}

}  // namespace raftkv::tools::ctl
