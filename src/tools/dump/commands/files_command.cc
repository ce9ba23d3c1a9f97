// raftkv-dump files: the tables of the database.

#include <fmt/core.h>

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

constexpr char kFileColumns[] = "{:<12} {:<10} {:>5} {:>12} {:>10} {:>10}  {:<10}  {}";

std::string ContentsText(const SstFile& file) {
  if (file.indexes) return fmt::format("indexes {} to {}", file.indexes->first, file.indexes->last);
  if (file.largest.empty()) return "unknown";
  std::string keys = QuoteText(file.smallest) + " to " + QuoteText(file.largest);
  if (!file.revisions) return keys;
  return fmt::format("revisions {} to {}, {}", file.revisions->first, file.revisions->last, keys);
}

std::string FileText(const SstFile& file, const std::string& state) {
  return fmt::format(kFileColumns, file.name, file.family.empty() ? "?" : file.family,
                     file.level ? std::to_string(*file.level) : "-", file.bytes, file.entries,
                     file.deletions + file.range_deletions, state, ContentsText(file));
}

std::string BlobFileText(const BlobFile& file, const std::string& state) {
  const std::string unused = fmt::format(", of which {} bytes are not in use", file.garbage_bytes);
  return fmt::format(kFileColumns, file.name, file.listed ? file.family : "?", "-", file.bytes,
                     file.values, "-", state, "large values" + (file.listed ? unused : ""));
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
  const std::string what = file.family.empty() ? " can't be read: " : " of " + file.family + ": ";
  report->Problem(file.name + what + file.status.message(), {{"file", file.name}});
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
    report->Print(fmt::format(kFileColumns, "name", "family", "level", "bytes", "entries",
                              "deletions", "state", "range"),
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
  std::string text = fmt::format("{} tables, {} bytes", listing.files.size(), bytes);
  if (!listing.blob_files.empty()) {
    text += fmt::format("; {} blob files, {} bytes", listing.blob_files.size(), blob_bytes);
  }
  if (unlisted > 0) {
    text += "; " + std::to_string(unlisted) +
            " of them are no part of the database (a crash left them; a start removes them)";
  }
  report->Print(text, Json{{"type", "end"},
                           {"tables", listing.files.size()},
                           {"bytes", bytes},
                           {"blob_files", listing.blob_files.size()},
                           {"blob_bytes", blob_bytes},
                           {"unlisted", unlisted},
                           {"problems", report->problems()}});
  return NodeDirectory::CheckStopped(path_);
}

}  // namespace

std::unique_ptr<Command> MakeFilesCommand(CLI::App* app) {
  return std::make_unique<FilesCommand>(app);
}

}  // namespace raftkv::tools::dump
