// Defines --decode and the flags that go with it, for raftkvctl and raftkv-dump.
#pragma once

#include <optional>
#include <string>

#include "common/status.h"
#include "decode/decoder.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace raftkv::tools {

class DecodeFlags {
 public:
  // Returns --decode.
  CLI::Option* AddTo(CLI::App* app);
  // Call this after parsing. Reads the descriptor set.
  Status Prepare();
  // Returns null without --decode.
  const decode::Decoder* decoder() const { return decoder_ ? &*decoder_ : nullptr; }

 private:
  bool decodes_ = false;
  bool shows_secrets_ = false;
  std::string descriptor_set_;
  std::string message_;
  std::optional<decode::Decoder> decoder_;
};

// Turns whole lines into indented ones that continue a line without its line feed.
std::string IndentedBelow(std::string lines);

}  // namespace raftkv::tools
