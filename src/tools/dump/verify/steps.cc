#include "tools/dump/verify/steps.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>

#include "common/files/new_file.h"
#include "tools/dump/child.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {
namespace {

constexpr char kStepDone[] = "step_done";

// What a child says, a JSON record a line; a crash leaves what was said before.
class Messages {
 public:
  Messages() : fd_(memfd_create("raftkv-dump", MFD_CLOEXEC)) {}
  ~Messages() { close(fd_); }
  Messages(const Messages&) = delete;
  Messages& operator=(const Messages&) = delete;

  bool ok() const { return fd_ >= 0; }

  // Appends a record; called in a child. All children share the file offset, so a new child goes on
  // where the last one stopped.
  void Send(const Json& record) {
    WriteAll(fd_, record.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n');
  }

  // Returns the next whole line; called in the parent.
  std::optional<Json> Receive() {
    size_t end = 0;
    while ((end = buffer_.find('\n')) == std::string::npos) {
      char bytes[4096];
      const ssize_t n = pread(fd_, bytes, sizeof(bytes), read_to_);
      if (n < 0 && errno == EINTR) continue;
      if (n <= 0) return std::nullopt;
      read_to_ += n;
      buffer_.append(bytes, static_cast<size_t>(n));
    }
    Json record = Json::parse(buffer_.substr(0, end));
    buffer_.erase(0, end + 1);
    return record;
  }

 private:
  const int fd_;
  off_t read_to_ = 0;
  std::string buffer_;
};

}  // namespace

Status RunSteps(const std::vector<Step>& steps, uint64_t shown_max,
                const std::function<void(const Json&)>& show) {
  Messages messages;
  if (!messages.ok()) {
    return Status(Code::kIoError, std::string("no memory file: ") + std::strerror(errno));
  }
  for (size_t next = 0; next < steps.size();) {
    const StatusOr<std::string> ended = CallInChild([&]() -> StatusOr<std::string> {
      Findings findings(shown_max, [&](const Json& record) { messages.Send(record); });
      for (size_t i = next; i < steps.size(); ++i) {
        const Progress progress(steps[i].name);
        if (!steps[i].run(&findings) && i == 0) break;
        messages.Send({{"type", kStepDone}});
      }
      return std::string();
    });
    while (const std::optional<Json> record = messages.Receive()) {
      if (record->value("type", "") == kStepDone) {
        ++next;
      } else {
        show(*record);
      }
    }
    if (ended.ok()) break;
    if (ended.status().code() != Code::kCorruption || next >= steps.size()) return ended.status();
    Findings(shown_max, show)
        .Damage("crash", {}, steps[next].name + ": " + ended.status().message(),
                "RocksDB met something that can't be, and gave up; a node would, too. What this "
                "step would have found behind it is not known");
    if (next == 0) break;
    ++next;
  }
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
