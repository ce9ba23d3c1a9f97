// Collects what salvage has to tell the user. There can be a line for each key, so they go to a file.
#pragma once

#include <cstdint>
#include <fstream>
#include <string>

#include "tools/dump/report.h"

namespace raftkv::tools::dump {

class Losses {
 public:
  explicit Losses(std::string path);

  // `kind` and `fields` are for programs (docs/reference/salvage.md).
  void Add(const char* kind, const std::string& what, Json fields = Json::object());
  // Adds a remark that is no loss.
  void Note(const std::string& text, const Json& record);
  Status Close();

  const std::string& path() const { return path_; }
  uint64_t count() const { return count_; }

 private:
  const std::string path_;
  std::ofstream file_;
  uint64_t count_ = 0;
};

// Reports the notes and losses in such a file. If the report is one document, the notes go to standard error.
Status ReportLosses(const std::string& path, const std::string& prefix, Report* report);

}  // namespace raftkv::tools::dump
