#include "common/utf8.h"

#include <openssl/asn1.h>

#include <algorithm>

namespace raftkv {

bool IsUtf8(std::string_view bytes) {
  while (true) {
    // Exports check every value, and a call for each ASCII byte would slow them.
    bytes = {std::ranges::find_if_not(bytes, [](unsigned char c) { return c < 0x80; }),
             bytes.end()};
    if (bytes.empty()) return true;
    unsigned long code = 0;
    const int size = UTF8_getc(reinterpret_cast<const unsigned char*>(bytes.data()),
                               static_cast<int>(bytes.substr(0, 4).size()), &code);
    if (size <= 0 || code > 0x10ffff) return false;
    bytes.remove_prefix(static_cast<size_t>(size));
  }
}

}  // namespace raftkv
