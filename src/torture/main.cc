// raftkv-torture: does it hold what it promises, on this machine?
#include <string_view>
#include <utility>

#include "common/formats/terminal.h"
#include "common/standard_streams.h"
#include "tools/client/grpc_log.h"
#include "torture/foreign/compare.h"
#include "torture/options.h"
#include "torture/program/keeper.h"
#include "torture/run.h"

int main(int argc, char** argv) {
  if (argc > 2 && std::string_view(argv[1]) == raftkv::torture::kKeeperArgument) {
    raftkv::torture::RunKeeper(argv + 2);
  }
  raftkv::OpenStandardStreams();
  raftkv::ProtectTerminal();
  // gRPC logs the connections that our faults break. The report has the errors that clients got.
  raftkv::tools::SilenceGrpc();
  raftkv::torture::ParsedOptions parsed = raftkv::torture::ParseOptions(argc, argv);
  if (parsed.exit_code) return *parsed.exit_code;
  if (parsed.options.compare) return raftkv::torture::CompareSystems(std::move(parsed.options));
  return raftkv::torture::Run(std::move(parsed.options));
}
