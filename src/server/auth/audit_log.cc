#include "server/auth/audit_log.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "common/files/new_file.h"
#include "common/log.h"
#include "common/text.h"

namespace raftkv::server {
namespace {

constexpr size_t kLinesWaitingMax = 16384;
// Keys and names may be as large as a request.
constexpr size_t kFieldBytesMax = 1024;

int OpenToAppend(const std::string& path) {
  return open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
}

// UTC with milliseconds.
std::string TimeText(std::chrono::system_clock::time_point time) {
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch());
  char fraction[8];
  std::snprintf(fraction, sizeof(fraction), ".%03d", static_cast<int>(ms.count() % 1000));
  std::string text = UtcText(time);
  return text.insert(text.size() - 1, fraction);
}

std::string Dump(const nlohmann::ordered_json& line) {
  // Keys may be any bytes.
  return line.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + '\n';
}

}  // namespace

StatusOr<std::unique_ptr<AuditLog>> AuditLog::Open(const std::string& path, AuditLevel level,
                                                   NodeId member) {
  const int file = OpenToAppend(path);
  if (file < 0) return SystemError("open the audit log " + path);
  return std::unique_ptr<AuditLog>(new AuditLog(path, level, member, file));
}

AuditLog::AuditLog(std::string path, AuditLevel level, NodeId member, int file)
    : path_(std::move(path)),
      level_(level),
      member_(member),
      mailbox_(kLinesWaitingMax),
      file_(file),
      thread_([this] { Run(); }) {}

AuditLog::~AuditLog() {
  mailbox_.Close();
  thread_.join();
  if (file_ >= 0) close(file_);
}

void AuditLog::Add(AuditEntry entry) {
  for (std::string* field : {&entry.keys, &entry.user}) {
    if (field->size() > kFieldBytesMax) *field = field->substr(0, kFieldBytesMax) + "...";
  }
  if (!mailbox_.TryPush(std::move(entry))) ++dropped_;
}

void AuditLog::Run() {
  pthread_setname_np(pthread_self(), "audit");
  std::vector<AuditEntry> entries;
  for (bool open = true; open;) {
    open = mailbox_.Drain(&entries);
    if (entries.empty()) continue;
    Reopen();
    std::string text;
    for (const AuditEntry& entry : entries) text += Line(entry);
    const uint64_t dropped = dropped_;
    if (dropped > dropped_told_) {
      text += Dump({{"time", TimeText(std::chrono::system_clock::now())},
                    {"member", member_.value()},
                    {"dropped_lines", dropped - dropped_told_}});
    }
    const bool failed = file_ < 0 || !WriteAll(file_, text);
    if (failed) {
      dropped_ += entries.size();
    } else {
      dropped_told_ = dropped;
    }
    if (failed && !failing_) LogError("{}", SystemError("write the audit log " + path_).message());
    failing_ = failed;
  }
}

// Opens a new file if the old one was renamed or deleted, so that rotating the log needs no signal.
void AuditLog::Reopen() {
  struct stat named{};
  struct stat own{};
  const bool is_there = stat(path_.c_str(), &named) == 0;
  if (file_ >= 0 && is_there && fstat(file_, &own) == 0 && own.st_ino == named.st_ino &&
      own.st_dev == named.st_dev) {
    return;
  }
  if (file_ >= 0) close(file_);
  file_ = OpenToAppend(path_);
}

std::string AuditLog::Line(const AuditEntry& entry) const {
  nlohmann::ordered_json line{{"time", TimeText(entry.time)},
                              {"member", member_.value()},
                              {"user", entry.user},
                              {"address", entry.address}};
  if (!entry.certificate_name.empty()) line["certificate"] = entry.certificate_name;
  line["call"] = entry.call;
  if (!entry.keys.empty()) line["keys"] = entry.keys;
  line["result"] = CodeName(entry.result.code());
  if (!entry.result.ok()) line["reason"] = entry.result.message();
  return Dump(line);
}

}  // namespace raftkv::server
