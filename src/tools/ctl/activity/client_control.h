// Defines the subcommands with which an operator acts on a client: disconnect and limit.
#pragma once

#include <optional>
#include <string>

#include "activity.pb.h"
#include "common/status.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {

// Returns a text such as "100 requests/s, 1.0 MB/s".
std::string RatesText(const raftkvpb::ClientLimit& limit);

// Holds the arguments of these subcommands, so it must live until one has run.
class ClientControl {
 public:
  ClientControl(Subcommands* commands, CLI::App* app);

 private:
  using Context = Subcommands::Context;

  void AddClientFlags(CLI::App* command);
  // Returns a limit with only the kind and the name of the client.
  StatusOr<raftkvpb::ClientLimit> ReadClient() const;
  int Disconnect(const Context& context) const;
  int SetLimit(const Context& context) const;
  int RemoveLimit(const Context& context) const;

  std::optional<std::string> user_;
  std::optional<std::string> certificate_;
  std::optional<std::string> address_;
  std::optional<std::string> requests_;
  std::optional<std::string> bytes_;
};

}  // namespace raftkv::tools::ctl
