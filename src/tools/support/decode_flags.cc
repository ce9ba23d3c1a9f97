#include "tools/support/decode_flags.h"

#include <absl/strings/str_replace.h>

#include <CLI/CLI.hpp>
#include <fstream>
#include <sstream>

namespace raftkv::tools {

CLI::Option* DecodeFlags::AddTo(CLI::App* app) {
  CLI::Option* const decode = app->add_flag(
      "--decode", decodes_,
      "Show Kubernetes objects, JSON and protobuf values as YAML, and show changes field by field");
  app->add_flag("--show-secrets", shows_secrets_, "Don't hide the data of Kubernetes' Secrets")
      ->needs(decode);
  CLI::Option* const set = app->add_option("--descriptor-set", descriptor_set_,
                                           "Take the names of protobuf fields from this file, made "
                                           "with 'protoc --include_imports -o FILE'")
                               ->needs(decode);
  app->add_option("--message", message_,
                  "The protobuf message type of the values, such as shop.Order")
      ->needs(set);
  return decode;
}

Status DecodeFlags::Prepare() {
  if (!decodes_) return Status::Ok();
  decoder_.emplace(shows_secrets_);
  if (descriptor_set_.empty()) return Status::Ok();
  const std::ifstream file(descriptor_set_, std::ios::binary);
  if (!file) return SystemError("read " + descriptor_set_);
  std::ostringstream bytes;
  bytes << file.rdbuf();
  const Status status = decoder_->UseMessage(bytes.str(), message_);
  return status.ok() ? status : status.WithMessage(descriptor_set_ + ": " + status.message());
}

std::string IndentedBelow(std::string lines) {
  if (lines.ends_with('\n')) lines.pop_back();
  return absl::StrReplaceAll("\n" + lines, {{"\n", "\n    "}});
}

}  // namespace raftkv::tools
