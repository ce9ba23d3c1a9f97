// The readers of config files and of the command line, without what the values mean
// (src/server/config/config_file.h, settings.h).
#include <string>

#include "common/url.h"
#include "fuzz/fuzz.h"
#include "server/config/config_file.h"
#include "server/config/options.h"

namespace raftkv::fuzz {

FUZZ_TARGET(config_text) {
  static const server::KnownFlags flags = server::AllFlags();
  const std::string text(input);
  for (const auto& settings :
       {server::ReadConfigText(text, flags), server::ReadCommandLine(SplitCommas(text), flags)}) {
    if (!settings.ok()) continue;
    for (const server::Setting& setting : settings->all) {
      Require(flags.contains(setting.name), "a setting has no flag");
    }
  }
}

}  // namespace raftkv::fuzz
