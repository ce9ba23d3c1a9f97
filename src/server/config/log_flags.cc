#include "server/config/log_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>

#include "common/formats/quantities.h"
#include "common/url.h"

namespace raftkv::server {
namespace {

// Each rotation renames all older files.
constexpr uint64_t kOlderLogFilesMax = 1000;

// Reads etcd's JSON, such as {"maxsize": 100, "maxbackups": 5}.
Status ReadRotation(const std::string& text, LogOutputs* outputs, std::vector<std::string>* notes) {
  const Status malformed = InvalidArgument(
      R"(--log-rotation-config-json: write it like {"maxsize": 100, "maxbackups": 5})");
  const auto given = nlohmann::json::parse(text.empty() ? "{}" : text, nullptr, false);
  if (!given.is_object()) return malformed;
  outputs->rotate_bytes = 100 << 20;
  outputs->older_files_max = kOlderLogFilesMax;
  for (const auto& [name, value] : given.items()) {
    const std::string key = CLI::detail::to_lower(name);  // as Go reads JSON
    if (value == 0 || value == false) continue;
    if (key != "maxsize" && key != "maxbackups") {
      notes->push_back("'" + name +
                       "' in --log-rotation-config-json has no effect: older files are numbered, "
                       "not packed, and limited by maxbackups");
    } else if (!value.is_number_unsigned()) {
      return malformed;
    } else if (key == "maxsize") {
      outputs->rotate_bytes = std::min<uint64_t>(value.get<uint64_t>(), 1 << 30) << 20;
    } else {
      outputs->older_files_max = std::min(value.get<uint64_t>(), kOlderLogFilesMax);
    }
  }
  return Status::Ok();
}

// As in etcd, 0 stands for the default.
Status ReadSlowLimit(const std::string& flag, const std::string& text,
                     std::chrono::nanoseconds* limit) {
  if (text.empty()) return Status::Ok();
  const std::optional<std::chrono::nanoseconds> given = ParseDuration(text);
  if (!given) return InvalidArgument(flag + ": '" + text + "' is no duration; write it like 300ms");
  if (given->count() > 0) *limit = *given;
  return Status::Ok();
}

}  // namespace

void DefineLogFlags(CLI::App* app, ServerOptions* options, LogFlags* flags) {
  // Accepts etcd's values too: capitals, levels above error, and "console" for text.
  app->add_option("--log-level", options->log_level, "trace, debug, info, warn or error")
      ->transform(CLI::IsMember({"trace", "debug", "info", "warn", "error"}, CLI::ignore_case))
      ->transform(
          CLI::Transformer(
              {{"warning", "warn"}, {"dpanic", "error"}, {"panic", "error"}, {"fatal", "error"}},
              CLI::ignore_case)
              .description(""));
  app->add_flag("--debug", flags->debug)->group("");  // of etcd 3.4
  app->add_option("--log-format", options->log_format, "text or json")
      ->transform(CLI::Transformer({{"console", "text"}}))
      ->check(CLI::IsMember({"text", "json"}));
  app->add_option("--log-outputs,--log-output", flags->outputs,
                  "Where the log goes: stderr, stdout, or files (a,b,...)");
  app->add_flag("--enable-log-rotation", flags->rotates, "Start a new log file when one is full");
  app->add_option(
      "--log-rotation-config-json", flags->rotation,
      R"(Size in MiB at which a log file is rotated, and how many old files to keep (default: )"
      R"({"maxsize": 100, "maxbackups": 1000}))");
  // Not aliases, because a config file may have both names. The later definition wins.
  app->add_option("--experimental-warning-unary-request-duration", flags->slow_request)->group("");
  app->add_option("--experimental-warning-apply-duration", flags->slow_apply)->group("");
  app->add_option("--warning-unary-request-duration", flags->slow_request,
                  "Log requests that take this long (default: 300ms)");
  app->add_option("--warning-apply-duration", flags->slow_apply,
                  "Also log requests that take this long to apply or to read (default: 100ms)");
}

Status ResolveLogFlags(const LogFlags& flags, ServerOptions* options,
                       std::vector<std::string>* notes) {
  if (flags.debug) options->log_level = "debug";
  RAFTKV_RETURN_IF_ERROR(ReadSlowLimit("--warning-unary-request-duration", flags.slow_request,
                                       &options->slow.request));
  RAFTKV_RETURN_IF_ERROR(
      ReadSlowLimit("--warning-apply-duration", flags.slow_apply, &options->slow.apply));
  LogOutputs& outputs = options->log_outputs;
  outputs.to_stderr = false;
  for (std::string output : SplitCommas(flags.outputs)) {
    if (output.starts_with("file://")) output.erase(0, std::string_view("file://").size());
    // systemd passes stderr on to its journal.
    if (output == "stderr" || output == "/dev/stderr" || output == "default" ||
        output == "systemd/journal") {
      outputs.to_stderr = true;
    } else if (output == "stdout" || output == "/dev/stdout") {
      outputs.to_stdout = true;
    } else if (std::ranges::count(outputs.files, output) == 0) {
      outputs.files.push_back(output);
    }
  }
  if (!outputs.to_stdout && outputs.files.empty()) outputs.to_stderr = true;
  if (flags.rotates && !outputs.files.empty()) return ReadRotation(flags.rotation, &outputs, notes);
  if (flags.rotates) {
    notes->emplace_back("--enable-log-rotation has no effect: --log-outputs names no file");
  } else if (!flags.rotation.empty()) {
    notes->emplace_back("--log-rotation-config-json has no effect without --enable-log-rotation");
  }
  return Status::Ok();
}

}  // namespace raftkv::server
