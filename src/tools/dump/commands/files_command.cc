// raftkv-dump files: the tables of the database.
#include <cstdio>

#include "common/formats/base64.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/read/sst_files.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

Json RangeJson(const std::optional<NumberRange>& range) {
  if (!range) return nullptr;
  return {{"first", range->first}, {"last", range->last}};
}

// Of a flush or a compaction that a crash cut short: no part of the database.
bool IsUnfinished(const SstListing& listing, const SstFile& file) {
  return listing.manifest.ok() && !file.level && file.status.code() == Code::kCorruption;
}

std::string StateText(const Status& status, bool verified, bool unfinished) {
  if (unfinished) return "unfinished";
  if (status.code() == Code::kNotFound) return "missing";
  if (!status.ok()) return "damaged";
  return verified ? "verified" : "readable";
}

Json FileJson(const SstFile& file, const std::string& state) {
  return {{"type", "file"},
          {"name", file.name},
          {"family", file.family.empty() ? Json(nullptr) : Json(file.family)},
          {"level", file.level ? Json(*file.level) : Json(nullptr)},
          {"bytes", file.bytes},
          {"entries", file.entries},
          {"deletions", file.deletions},
          {"range_deletions", file.range_deletions},
          {"smallest", ToBase64(file.smallest)},
          {"largest", ToBase64(file.largest)},
          {"indexes", RangeJson(file.indexes)},
          {"revisions", RangeJson(file.revisions)},
          {"state", state}};
}

std::string RangeText(const NumberRange& range) {
  return std::to_string(range.first) + " to " + std::to_string(range.last);
}

std::string FileText(const SstFile& file, const std::string& state) {
  char columns[160];
  std::snprintf(
      columns, sizeof(columns), "%-12s %-10s %5s %12llu %10llu %10llu  %-10s ", file.name.c_str(),
      file.family.empty() ? "?" : file.family.c_str(),
      file.level ? std::to_string(*file.level).c_str() : "-",
      static_cast<unsigned long long>(file.bytes), static_cast<unsigned long long>(file.entries),
      static_cast<unsigned long long>(file.deletions + file.range_deletions), state.c_str());
  if (file.indexes) return columns + (" indexes " + RangeText(*file.indexes));
  if (file.largest.empty()) return std::string(columns) + " unknown";
  std::string text = columns;
  if (file.revisions) text += " revisions " + RangeText(*file.revisions) + ",";
  return text + " " + QuoteText(file.smallest) + " to " + QuoteText(file.largest);
}

std::string BlobFileText(const BlobFile& file, const std::string& state) {
  char columns[160];
  std::snprintf(columns, sizeof(columns), "%-12s %-10s %5s %12llu %10llu %10s  %-10s ",
                file.name.c_str(), file.listed ? file.family.c_str() : "?", "-",
                static_cast<unsigned long long>(file.bytes),
                static_cast<unsigned long long>(file.values), "-", state.c_str());
  if (!file.listed) return columns + std::string(" large values");
  return columns + (" large values, of which " + std::to_string(file.garbage_bytes)) +
         " bytes are not in use";
}

Json BlobFileJson(const BlobFile& file, const std::string& state) {
  return {{"type", "blob_file"},
          {"name", file.name},
          {"family", file.listed ? Json(file.family) : Json(nullptr)},
          {"bytes", file.bytes},
          {"values", file.values},
          {"garbage_bytes", file.garbage_bytes},
          {"state", state}};
}

class FilesCommand : public Command {
 public:
  explicit FilesCommand(CLI::App* app)
      : Command(app,
                {.name = "files",
                 .description = "List RocksDB's tables (SST files), and the blob files with large "
                                "values: their column family and level, which keys, log indexes "
                                "and revisions they hold, and whether they can be read. Works even "
                                "if the database can't be opened; levels are then unknown",
                 .example = "raftkv-dump files data/n1 --verify"}) {
    AddDirectory(&path_);
    this->app()->add_flag("--verify", verify_, "Check the checksum of every block");
  }

 private:
  Status Run(Report* report) override;
  void Show(const SstFile& file, bool unfinished, Report* report) const;
  // Returns their size.
  uint64_t ShowBlobFiles(SstListing* listing, Report* report) const;

  std::string path_;
  bool verify_ = false;
};

void FilesCommand::Show(const SstFile& file, bool unfinished, Report* report) const {
  const std::string state = StateText(file.status, verify_, unfinished);
  report->Print(FileText(file, state), FileJson(file, state));
  if (file.status.ok() || unfinished) return;
  if (file.family.empty()) {
    report->Problem(file.name + " can't be read: " + file.status.message(), {{"file", file.name}});
    return;
  }
  report->Problem(file.name + " of " + file.family + ": " + file.status.message(),
                  {{"file", file.name}});
}

uint64_t FilesCommand::ShowBlobFiles(SstListing* listing, Report* report) const {
  uint64_t bytes = 0;
  for (BlobFile& file : listing->blob_files) {
    ExamineBlobFile(verify_, &file);
    bytes += file.bytes;
    const bool unfinished = listing->manifest.ok() && !file.listed;
    const std::string state = StateText(file.status, verify_, unfinished);
    report->Print(BlobFileText(file, state), BlobFileJson(file, state));
    if (file.status.ok() || unfinished) continue;
    report->Problem(file.name + ": " + file.status.message(), {{"file", file.name}});
  }
  return bytes;
}

Status FilesCommand::Run(Report* report) {
  RAFTKV_RETURN_IF_ERROR(NodeDirectory::CheckStopped(path_));
  RAFTKV_ASSIGN_OR_RETURN(SstListing listing, ListSstFiles(path_ + "/db"));
  if (!listing.manifest.ok()) report->Problem(listing.manifest.message());
  if (report->output().format == Format::kText) {
    report->Print(
        "name         family     level        bytes    entries  deletions  state       "
        "range",
        Json());
  }
  uint64_t bytes = 0;
  uint64_t unlisted = 0;
  {
    Progress progress("reading", "tables", listing.files.size());
    for (SstFile& file : listing.files) {
      ExamineSstFile(verify_, &file);
      bytes += file.bytes;
      if (listing.manifest.ok() && !file.level) ++unlisted;
      Show(file, IsUnfinished(listing, file), report);
      progress.Add();
    }
  }
  const uint64_t blob_bytes = ShowBlobFiles(&listing, report);
  report->Record(
      [&] {
        std::string text =
            std::to_string(listing.files.size()) + " tables, " + std::to_string(bytes) + " bytes";
        if (!listing.blob_files.empty()) {
          text += "; " + std::to_string(listing.blob_files.size()) + " blob files, " +
                  std::to_string(blob_bytes) + " bytes";
        }
        if (unlisted > 0) {
          text += "; " + std::to_string(unlisted) +
                  " of them are no part of the database (a crash left them; a start removes them)";
        }
        return text;
      },
      [&] {
        return Json{{"type", "end"},
                    {"tables", listing.files.size()},
                    {"bytes", bytes},
                    {"blob_files", listing.blob_files.size()},
                    {"blob_bytes", blob_bytes},
                    {"unlisted", unlisted},
                    {"problems", report->problems()}};
      });
  return NodeDirectory::CheckStopped(path_);
}

}  // namespace

std::unique_ptr<Command> MakeFilesCommand(CLI::App* app) {
  return std::make_unique<FilesCommand>(app);
}

}  // namespace raftkv::tools::dump
