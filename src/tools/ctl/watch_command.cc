#include "tools/ctl/watch_command.h"

#include <map>

#include <nlohmann/json.hpp>

#include "common/formats/moment.h"
#include "common/utf8.h"
#include "tools/client/watch_client.h"
#include "tools/ctl/call.h"
#include "tools/ctl/child_process.h"
#include "tools/ctl/undo/moments.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

// Returns whether the command succeeded; prints why not.
bool RunForEvent(const Output& output, const mvccpb::Event& event,
                 const std::vector<std::string>& command) {
  const mvccpb::KeyValue& kv = event.kv();
  const StatusOr<int> code = RunChild(
      command,
      {"ETCD_WATCH_REVISION=" + std::to_string(kv.mod_revision()),
       "ETCD_WATCH_EVENT_TYPE=" + GoQuoted(mvccpb::Event::EventType_Name(event.type())),
       "ETCD_WATCH_KEY=" + GoQuoted(kv.key()), "ETCD_WATCH_VALUE=" + GoQuoted(kv.value())});
  if (code.ok() && *code == 0) return true;
  *output.err << "raftkvctl: watch: "
              << (code.ok() ? command[0] + " ended with exit code " + std::to_string(*code)
                            : code.status().message())
              << " at revision " << kv.mod_revision() << "\n";
  return false;
}

// Returns what the printer makes of `response`, with a line before each event or a field in it.
std::string EventsWithTimes(Client* client, const Output& output,
                            const etcdserverpb::WatchResponse& response, WatchTimes form) {
  StatusOr<std::map<int64_t, int64_t>> times = AskTimesOfEvents(client, response);
  if (!times.ok()) {
    // The changes matter more than their times.
    *output.err << "raftkvctl: watch: no times for these changes: " << times.status().message()
                << "\n";
    times = std::map<int64_t, int64_t>();
  }
  if (form == WatchTimes::kJson) {
    auto json = nlohmann::ordered_json::parse(output.printer->Watch(response));
    for (int i = 0; i < response.events_size(); ++i) {
      const auto time = times->find(response.events(i).kv().mod_revision());
      if (time != times->end()) json["Events"][static_cast<size_t>(i)]["time_ms"] = time->second;
    }
    return json.dump() + "\n";
  }
  std::string text;
  for (const mvccpb::Event& event : response.events()) {
    const auto time = times->find(event.kv().mod_revision());
    etcdserverpb::WatchResponse one;
    *one.add_events() = event;
    text += time == times->end() ? "time unknown" : FormatMoment(time->second);
    text += " (revision " + std::to_string(event.kv().mod_revision()) + ")\n" +
            output.printer->Watch(one);
  }
  return text;
}

}  // namespace

int RunWatch(Client* client, const Output& output, const etcdserverpb::WatchCreateRequest& request,
             const std::vector<std::string>& command, WatchTimes times) {
  if (times != WatchTimes::kNone) {
    const Status known = AskTimesOfEvents(client, {}).status();
    if (!known.ok()) return Fail(output, "watch", known.message());
  }
  bool command_failed = false;
  WatchHandlers handlers;
  handlers.notice = [&](const std::string& text) {
    *output.err << "raftkvctl: watch: " << text << std::endl;
  };
  handlers.response = [&](const etcdserverpb::WatchResponse& response) {
    const bool is_timed = times != WatchTimes::kNone && !response.events().empty();
    // Flushed, since who reads it through a pipe waits for it; and a closed pipe ends the watch.
    *output.out << (is_timed ? EventsWithTimes(client, output, response, times)
                             : output.printer->Watch(response))
                << std::flush;
    if (!command.empty()) {
      for (const auto& event : response.events()) {
        command_failed = command_failed || !RunForEvent(output, event, command);
      }
    }
    return !command_failed && output.out->good();
  };
  const Status status = Watch(client, request, handlers);
  if (!status.ok()) *output.err << "raftkvctl: watch: " << status.message() << "\n";
  return status.ok() && !command_failed ? kExitOk : kExitFailed;
}

std::string GoQuoted(std::string_view bytes) {
  static constexpr std::string_view kNamed = "\a\b\f\n\r\t\v\\\"";
  static constexpr std::string_view kNames = "abfnrtv\\\"";
  const bool text = IsUtf8(bytes);
  std::string out = "\"";
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if (const size_t i = kNamed.find(c); i != std::string_view::npos) {
      out += {'\\', kNames[i]};
    } else if (byte < 0x20 || byte == 0x7f || (byte > 0x7f && !text)) {
      out += HexEscape(std::string_view(&c, 1));
    } else {
      out += c;
    }
  }
  return out + "\"";
}

}  // namespace raftkv::tools::ctl
