#include "server/process/logging.h"

// Newer versions of protobuf and gRPC log through Abseil.
#if __has_include(<google/protobuf/stubs/logging.h>)
#include <google/protobuf/stubs/logging.h>
#include <grpc/support/log.h>
#else
#define RAFTKV_ABSEIL_LOG
#include <absl/log/globals.h>
#include <absl/log/initialize.h>
#include <absl/log/log_sink.h>
#include <absl/log/log_sink_registry.h>
#endif
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <string_view>

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/ringbuffer_sink.h>

#include "common/formats/terminal.h"
#include "server/process/stderr_relay.h"

namespace raftkv::server {
namespace {

// One JSON object a line. A pattern can't do it: the message must be escaped.
class JsonFormatter : public spdlog::formatter {
 public:
  void format(const spdlog::details::log_msg& message, spdlog::memory_buf_t& out) override {
    spdlog::memory_buf_t time;
    time_.format(message, time);
    nlohmann::json line;
    line["ts"] = std::string(time.data(), time.size());
    const auto level = spdlog::level::to_string_view(message.level);
    line["level"] = std::string(level.data(), level.size());
    line["msg"] = std::string(message.payload.data(), message.payload.size());
    const std::string text =
        line.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
    out.append(text.data(), text.data() + text.size());
  }

  std::unique_ptr<spdlog::formatter> clone() const override {
    return std::make_unique<JsonFormatter>();
  }

 private:
  spdlog::pattern_formatter time_{"%Y-%m-%dT%H:%M:%S.%e%z", spdlog::pattern_time_type::local, ""};
};

// Messages quote names that others have chosen, which must neither forge a line nor act on a terminal.
class TextFormatter : public spdlog::formatter {
 public:
  void format(const spdlog::details::log_msg& message, spdlog::memory_buf_t& out) override {
    const std::string text = EscapeControls({message.payload.data(), message.payload.size()});
    spdlog::details::log_msg escaped = message;
    escaped.payload = text;
    pattern_.format(escaped, out);
  }

  std::unique_ptr<spdlog::formatter> clone() const override {
    return std::make_unique<TextFormatter>();
  }

 private:
  spdlog::pattern_formatter pattern_{"%Y-%m-%dT%H:%M:%S.%e%z %l %v"};
};

// Lines that nobody will see: there was no room for them, or stderr refused them.
std::atomic<uint64_t> lines_lost{0};

// Writes lines to stderr, which never waits (stderr_relay.h): a line that finds no room is left out
// and counted. How many were is said in their place, once there is room again.
class StderrSink : public spdlog::sinks::base_sink<std::mutex> {
 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    SayWhatWasLost();
    if (!WriteLine(message)) ++lines_lost;
  }

  void flush_() override { SayWhatWasLost(); }

 private:
  bool WriteLine(const spdlog::details::log_msg& message) {
    spdlog::memory_buf_t line;
    // The line before was cut off in its middle.
    if (in_line_) line.push_back('\n');
    formatter_->format(message, line);
    const ssize_t wrote = write(STDERR_FILENO, line.data(), line.size());
    if (wrote > 0) in_line_ = static_cast<size_t>(wrote) < line.size();
    return wrote > 0 && !in_line_;
  }

  void SayWhatWasLost() {
    const uint64_t lost = lines_lost;
    if (lost == lost_said_) return;
    const std::string text = std::to_string(lost - lost_said_) +
                             " lines of this log were dropped, because stderr did not take them";
    if (WriteLine({"raftkv", spdlog::level::warn, text})) lost_said_ = lost;
  }

  bool in_line_ = false;
  uint64_t lost_said_ = 0;
};

// Returns whether to drop a message of gRPC's TLS code. Only one a second is logged, because
// anybody who can reach a port can cause them, and could fill the disk.
bool IsOneTooMany(std::string_view file) {
  static std::atomic<int64_t> last_second{-1};
  if (file.find("security") == std::string_view::npos) return false;
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  const int64_t second = std::chrono::floor<std::chrono::seconds>(now).count();
  return last_second.exchange(second) == second;
}

#ifdef RAFTKV_ABSEIL_LOG
// The libraries' errors are about single connections or requests, so they are warnings to a node.
class LibrarySink : public absl::LogSink {
 public:
  void Send(const absl::LogEntry& entry) override {
    const std::string_view file = entry.source_filename();
    const bool is_error = entry.log_severity() >= absl::LogSeverity::kError;
    if (is_error && IsOneTooMany(file)) return;
    spdlog::log(is_error ? spdlog::level::warn : spdlog::level::debug, "{}: {}",
                file.find("google/protobuf") == file.npos ? "grpc" : "protobuf",
                entry.text_message());
  }
};

void TakeOverLibraryLogs() {
  static std::once_flag once;
  std::call_once(once, [] {
    absl::InitializeLog();
    absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
    absl::AddLogSink(new LibrarySink);  // never freed, because gRPC's threads outlive main
  });
}
#else
// gRPC's own messages, in our form: its errors are about single connections and are warnings to a
// node.
void LogFromGrpc(gpr_log_func_args* args) {
  if (args->severity == GPR_LOG_SEVERITY_ERROR && IsOneTooMany(args->file)) return;
  const auto level =
      args->severity == GPR_LOG_SEVERITY_ERROR ? spdlog::level::warn : spdlog::level::debug;
  spdlog::log(level, "grpc: {}", args->message);
}

// Protobuf's, which would go to stderr as they are.
void LogFromProtobuf(google::protobuf::LogLevel severity, const char*, int,
                     const std::string& message) {
  const auto level =
      severity >= google::protobuf::LOGLEVEL_ERROR ? spdlog::level::warn : spdlog::level::debug;
  spdlog::log(level, "protobuf: {}", message);
}

void TakeOverLibraryLogs() {
  gpr_set_log_function(LogFromGrpc);
  google::protobuf::SetLogHandler(LogFromProtobuf);
}
#endif

const std::shared_ptr<spdlog::sinks::ringbuffer_sink_mt>& RecentLinesSink() {
  constexpr size_t kLines = 500;
  static const auto sink = std::make_shared<spdlog::sinks::ringbuffer_sink_mt>(kLines);
  return sink;
}

}  // namespace

void SetUpLogging(const std::string& level, const std::string& format) {
  const auto sink = std::make_shared<StderrSink>();
  auto logger = std::make_shared<spdlog::logger>("raftkv", sink);
  logger->sinks().push_back(RecentLinesSink());
  if (format == "json") {
    logger->set_formatter(std::make_unique<JsonFormatter>());
  } else {
    logger->set_formatter(std::make_unique<TextFormatter>());
  }
  logger->set_level(spdlog::level::from_str(level));
  spdlog::set_default_logger(logger);
  TakeOverLibraryLogs();
  WatchStderrRelay([sink] { sink->flush(); }, [](uint64_t lines) { lines_lost += lines; });
}

uint64_t LogLinesLost() { return lines_lost; }

std::vector<LoggedLine> RecentLogLines() {
  std::vector<LoggedLine> lines;
  for (const auto& message : RecentLinesSink()->last_raw()) {
    const auto level = spdlog::level::to_string_view(message.level);
    lines.push_back({message.time, std::string(level.data(), level.size()),
                     std::string(message.payload.data(), message.payload.size())});
  }
  return lines;
}

}  // namespace raftkv::server
