#include "server/process/log_outputs.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/basic_file_sink.h>
#include <spdlog/sinks/rotating_file_sink.h>
#include <spdlog/sinks/stdout_sinks.h>

#include <memory>
#include <string_view>
#include <vector>

#include "server/process/stderr_relay.h"

namespace raftkv::server {
namespace {

bool WriteToAll(const std::vector<spdlog::sink_ptr>& sinks, std::string_view text) {
  bool is_written = true;
  for (const spdlog::sink_ptr& sink : sinks) {
    try {
      sink->log({"", spdlog::level::info, {text.data(), text.size()}});
      sink->flush();
    } catch (const spdlog::spdlog_ex&) {
      is_written = false;
    }
  }
  return is_written;
}

}  // namespace

Status OpenLogOutputs(const LogOutputs& outputs) {
  namespace sinks = spdlog::sinks;
  std::vector<spdlog::sink_ptr> all;
  if (outputs.to_stdout) all.push_back(std::make_shared<sinks::stdout_sink_st>());
  try {
    for (const std::string& path : outputs.files) {
      if (outputs.rotate_bytes == 0) {
        all.push_back(std::make_shared<sinks::basic_file_sink_st>(path));
      } else {
        all.push_back(std::make_shared<sinks::rotating_file_sink_st>(path, outputs.rotate_bytes,
                                                                     outputs.older_files_max));
      }
    }
  } catch (const spdlog::spdlog_ex& error) {
    return InvalidArgument(std::string("--log-outputs: ") + error.what() +
                           "; name a file that this user may write");
  }
  if (all.empty()) return Status::Ok();
  for (const spdlog::sink_ptr& sink : all) {
    // The text consists of finished lines.
    sink->set_formatter(
        std::make_unique<spdlog::pattern_formatter>("%v", spdlog::pattern_time_type::utc, ""));
  }
  RedirectStderrRelay([all](std::string_view text) { return WriteToAll(all, text); },
                      outputs.to_stderr);
  return Status::Ok();
}

}  // namespace raftkv::server
