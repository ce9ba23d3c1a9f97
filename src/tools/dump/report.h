// Writes raftkv-dump's findings, as text for people or as JSON for programs.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "common/status.h"

namespace raftkv::tools::dump {

using Json = nlohmann::ordered_json;

// Returns the bytes behind base64 that this program wrote.
std::string BytesOf(const Json& base64);

enum class Format {
  kText,
  kJson,       // one JSON document, whatever happens
  kJsonLines,  // one object a line
};

// Selects the structure of a command's JSON document.
enum class Shape {
  kStream,    // an array of the records and problems, as they come
  kDocument,  // one object: the command's only record, with its problems as the field "problems"
};

// Parses the name of a format. Returns kInvalidArgument for an unknown name.
StatusOr<Format> ParseFormat(const std::string& name);

// The exit codes, which are part of the interface.
inline constexpr int kExitFine = 0;
inline constexpr int kExitProblems = 1;     // the directory was read, and something in it is wrong
inline constexpr int kExitCouldNotRun = 2;  // nothing was found out

struct Output {
  Format format = Format::kText;
  Shape shape = Shape::kStream;
  int fd = -1;  // owned by the caller
};

// Records how far a report got, so that another process can finish it after a crash.
struct ReportState {
  bool begun = false;   // something has been written
  size_t problems = 0;  // the number of problems found
};

// Writes records and counts problems. Buffers, since a dump may have millions of lines. Not
// thread-safe.
class Report {
 public:
  // Continues from `state`, and updates it whenever something has been written.
  Report(const Output& output, ReportState* state)
      : output_(output), state_(*state), written_(state) {}
  ~Report() { Flush(); }
  Report(const Report&) = delete;
  Report& operator=(const Report&) = delete;

  // Writes one record. Calls only the function that the format needs. The text has no final
  // newline. With Shape::kDocument there is only one record, and it comes before any problem.
  void Record(const std::function<std::string()>& text, const std::function<Json()>& json);

  // Works like Record, for a record that is cheap enough to make in both forms.
  void Print(const std::string& text, const Json& json) {
    Record([&] { return text; }, [&] { return json; });
  }

  // Reports that something is wrong with the directory. `fields` are added to the JSON record, for
  // programs.
  void Problem(const std::string& what, const Json& fields = Json::object());

  // Counts problems that a limit hides. Call it only after one was reported.
  void CountHiddenProblems(size_t count) { state_.problems += count; }

  // Closes the JSON document. Nothing may be written afterwards.
  void Finish();

  // Returns whether there was a record or a problem.
  bool begun() const { return state_.begun; }
  size_t problems() const { return state_.problems; }
  const Output& output() const { return output_; }
  int exit_code() const { return problems() == 0 ? kExitFine : kExitProblems; }

  // Writes the buffered output. Returns false if anything could not be written, now or before.
  bool Flush();

 private:
  void Write(std::string_view text);
  void WriteLine(const std::string& line);
  void WriteElement(const Json& json);

  const Output output_;
  ReportState state_;
  ReportState* const written_;
  std::string buffer_;
  bool failed_ = false;
};

}  // namespace raftkv::tools::dump
