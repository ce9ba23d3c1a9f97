// Writes a protobuf message on one line.
#pragma once

#include <google/protobuf/text_format.h>

#include <string>

namespace raftkv {

// Takes the place of ShortDebugString, to which newer versions of protobuf add a link and random spaces.
inline std::string MessageText(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  (void)printer.PrintToString(message, &text);
  if (text.ends_with(' ')) text.pop_back();
  return text;
}

}  // namespace raftkv
