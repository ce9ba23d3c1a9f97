// Values that any client may have written, as --decode and the web page read them (src/decode).
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/struct.pb.h>

#include <string>

#include "decode/decoder.h"
#include "fuzz/fuzz.h"

namespace raftkv::fuzz {
namespace {

// Protobuf's Value has maps, lists and an enum, and nests without end.
decode::Decoder DecoderWithDescriptors() {
  google::protobuf::FileDescriptorSet set;
  google::protobuf::Value::descriptor()->file()->CopyTo(set.add_file());
  decode::Decoder decoder(/*shows_secrets=*/true);
  Require(decoder.UseMessage(set.SerializeAsString(), "google.protobuf.Value").ok(), "no type");
  return decoder;
}

void CheckDecodedOutput(std::string text, const decode::Tree& json) {
  std::erase(text, '\n');
  Require(EscapeControls(text) == text, "a control character would reach the terminal");
  Require(decode::Tree::parse(json.dump()) == json, "the result is not plain JSON");
}

}  // namespace

// The input is one value, or two with "====" between.
FUZZ_TARGET(stored_value) {
  static const decode::Decoder decoders[] = {decode::Decoder(), DecoderWithDescriptors()};
  const size_t split = input.find("====");
  const std::string_view value = input.substr(0, split);
  const std::string_view other = split == std::string_view::npos ? "" : input.substr(split + 4);
  for (const decode::Decoder& decoder : decoders) {
    const decode::Decoded decoded = decoder.Decode(value, 1);
    CheckDecodedOutput(decoded.Text(), decoded.Json());
    const decode::Differences differences = decoder.Compare(value, other);
    CheckDecodedOutput(differences.Text(), differences.Json());
  }
}

}  // namespace raftkv::fuzz
