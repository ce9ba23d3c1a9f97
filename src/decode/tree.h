// Holds a decoded value, and the limits on making one. Any client may have written the bytes.
#pragma once

#include <cstddef>
#include <nlohmann/json.hpp>
#include <string_view>

#include "common/formats/terminal.h"
#include "common/utf8.h"

namespace raftkv::decode {

// Its fields are sorted by name, as kubectl shows them. All its strings are UTF-8.
using Tree = nlohmann::json;

inline constexpr int kNestingMax = 100;
inline constexpr size_t kFieldsMax = 200'000;

// Counts the work on one value.
class Budget {
 public:
  explicit Budget(size_t fields_max) : fields_max_(fields_max) {}

  // Counts a field at this depth. Returns false from the first one that is past a limit.
  bool Take(int depth) {
    is_spent_ = is_spent_ || depth > kNestingMax || ++fields_ > fields_max_;
    return !is_spent_;
  }
  bool is_spent() const { return is_spent_; }

 private:
  const size_t fields_max_;
  size_t fields_ = 0;
  bool is_spent_ = false;
};

inline std::string AsUtf8(std::string_view bytes) {
  return IsUtf8(bytes) ? std::string(bytes) : EscapeControls(bytes);
}

}  // namespace raftkv::decode
