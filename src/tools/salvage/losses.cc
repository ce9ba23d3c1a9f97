#include "tools/salvage/losses.h"

#include <utility>

#include <fmt/core.h>

namespace raftkv::tools::dump {

Losses::Losses(std::string path) : path_(std::move(path)), file_(path_) {}

void Losses::Add(const char* kind, const std::string& what, Json fields) {
  ++count_;
  fields["loss"] = kind;
  Note(what, fields);
}

void Losses::Note(const std::string& text, const Json& record) {
  file_ << Json::array({text, record}).dump(-1, ' ', false, Json::error_handler_t::replace) << '\n';
}

Status Losses::Close() {
  file_.close();
  return file_ ? Status::Ok() : SystemError("write " + path_);
}

Status ReportLosses(const std::string& path, const std::string& prefix, Report* report) {
  for (const bool wants_losses : {false, true}) {
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);) {
      const Json item = Json::parse(line);
      if (item[1].contains("loss") != wants_losses) continue;
      const std::string text = prefix + item[0].get<std::string>();
      if (wants_losses) {
        report->Problem(text, item[1]);
      } else if (report->output().shape == Shape::kStream) {
        report->Print(text, item[1]);
      } else {
        fmt::print(stderr, "raftkv-dump: note: {}\n", text);
      }
    }
    if (!file.eof()) return SystemError("read " + path);
  }
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
