// Reads text as editors and shells save it: in UTF-8 or UTF-16, with or without a byte order mark,
// and with any kind of line end.
#pragma once

#include <cstddef>
#include <istream>
#include <string>

namespace raftkv {

// Returns the text in UTF-8 without a byte order mark, and with LF for each CR LF. A CR alone ends a
// line only in a text without any LF.
std::string NormalizeText(std::string saved);

// Reads the lines of NormalizeText's result. Of a text in UTF-8 with LF or CR LF, it holds only one
// line in memory, and reads no further than that.
class LineReader {
 public:
  // `in` must outlive this object.
  explicit LineReader(std::istream* in) : in_(in) {}

  // Reads the next line, without its end. Returns false if there is none, or if reading fails.
  bool Next(std::string* line);

 private:
  std::istream* const in_;
  bool has_begun_ = false;
  std::string whole_;  // the text, if it had to be read at once
  size_t position_ = 0;
};

}  // namespace raftkv
