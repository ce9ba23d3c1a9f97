// Says what a stored value is, and how two differ, for the tools and the web page.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/status.h"
#include "decode/differences.h"
#include "decode/tree.h"

namespace raftkv::decode {

class DescribedType;

struct Decoded {
  // "kubernetes", "json", "protobuf", "text", "bytes" (in base64), "encrypted" or "unreadable".
  std::string format;
  Tree value;
  std::string note;
  bool hides_secrets = false;

  // Returns YAML, with the note as a comment.
  std::string Text() const;
  Tree Json() const;
};

// Takes any bytes. Its const functions are thread-safe.
class Decoder {
 public:
  explicit Decoder(bool shows_secrets = false, size_t fields_max = kFieldsMax)
      : shows_secrets_(shows_secrets), fields_max_(fields_max) {}

  // Reads values as this message from now on. See DescribedType::Find.
  Status UseMessage(const std::string& descriptor_set, const std::string& name);

  // Kubernetes does not store an object's resourceVersion, which is its key's `mod_revision`.
  Decoded Decode(std::string_view value, int64_t mod_revision = 0) const;
  // Also tells which hidden fields differ.
  Differences Compare(std::string_view before, std::string_view after) const;

 private:
  Decoded Recognize(std::string_view value, Budget* budget) const;
  Decoded DecodeWithSeals(std::string_view value) const;

  bool shows_secrets_;
  size_t fields_max_;
  std::shared_ptr<const DescribedType> type_;
};

}  // namespace raftkv::decode
