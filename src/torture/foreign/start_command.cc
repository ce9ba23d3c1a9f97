#include "torture/foreign/start_command.h"

#include <algorithm>
#include <cctype>
#include <string_view>

namespace raftkv::torture {

std::string EtcdStartCommand() {
  return "etcd --name={name} --data-dir={data} --listen-client-urls={client_url} "
         "--advertise-client-urls={advertise_client_url} --listen-peer-urls={listen_peer_url} "
         "--initial-advertise-peer-urls={peer_url} --initial-cluster={cluster} "
         "--initial-cluster-state={state} "
         // These match what raftkvd runs with (cluster.cc).
         "--heartbeat-interval=50 --election-timeout=500 --pre-vote --snapshot-count=2000";
}

StatusOr<std::string> FillIn(const std::string& command,
                             const std::map<std::string, std::string>& values) {
  std::string filled;
  for (size_t at = 0; at < command.size(); ++at) {
    const size_t end = command.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", at + 1);
    if (command[at] != '{' || filled.ends_with('$') || end == std::string::npos ||
        command[end] != '}') {
      filled += command[at];
      continue;
    }
    const std::string name = command.substr(at + 1, end - at - 1);
    if (!values.contains(name)) {
      std::string message = "--start: there is no {" + name + "}; there are";
      for (const auto& [known, value] : values) message += " {" + known + "}";
      return Status(Code::kInvalidArgument, message);
    }
    filled += ShellWord(values.at(name));
    at = end;
  }
  return filled;
}

std::string ShellWord(const std::string& text) {
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) || std::string_view("/.,:=_-").find(c) != std::string_view::npos;
  };
  if (!text.empty() && std::all_of(text.begin(), text.end(), is_plain)) return text;
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
}

}  // namespace raftkv::torture
