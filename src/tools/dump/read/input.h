// Lets the commands that look at the applied state read backups and etcd's files too. These are
// converted to a node's directory in a scratch directory first.
#pragma once

#include <memory>
#include <string>

#include <optional>
#include <vector>
#include "common/status.h"
#include "tools/dump/read/backup_input.h"
#include "tools/dump/report.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

// Returns raftkv's folder within `path` if a node has taken that directory over from etcd, or else
// `path`.
std::string NodeDirectoryIn(const std::string& path);

// Returns etcd's --data-dir if `path` is that or its folder `member`, or else "".
std::string EtcdDirectoryOf(const std::string& path);
// Returns whether `path` is a file, a continuous backup or etcd's directory, and no node's.
bool NeedsConversion(const std::string& path);

class Input {
 public:
  // The argument of the command line goes here.
  std::string* argument() { return &given_; }
  const std::string& given() const { return given_; }

  // Call this in the parent process, which then removes the scratch directory.
  Status Prepare(const std::string& scratch_parent, const BackupChoice& choice);
  // Call this in the child process, before it opens a database. Returns kCorruption for a damaged file.
  Status Load();

  // Returns the node's directory to read.
  const std::string& directory() const { return directory_; }
  bool is_converted() const { return scratch_ != nullptr; }
  // Describes what was converted.
  const Json& source() const { return source_; }
  std::string SourceText() const;

  // Makes Load read whatever is readable, and fill the gaps from `others`. Call it before Prepare.
  void UseSalvage(std::vector<std::string> others) { fill_from_ = std::move(others); }
  // Reports what Load has found damaged or lost then.
  Status ReportSalvage(const std::string& prefix, Report* report) const;
  bool has_losses() const { return fill_from_ && source_.at("losses") != 0; }
  // Returns every file or directory that is read.
  std::vector<std::string> Paths() const;

  // These are about a continuous backup.
  bool is_backup() const { return is_backup_; }
  const BackupChoice& backup_choice() const { return choice_; }
  void AimBackupAt(const backup::Target& target) { choice_.target = target; }
  // For a command that reads its files by itself.
  void LeaveBackupUnconverted() { converts_backup_ = false; }

 private:
  StatusOr<Json> Convert() const;
  StatusOr<Json> ConvertBySalvage() const;

  std::optional<std::vector<std::string>> fill_from_;
  bool is_backup_ = false;
  bool converts_backup_ = true;
  BackupChoice choice_;
  std::string given_;
  std::string directory_;
  std::unique_ptr<ScratchDirectory> scratch_;
  Json source_;
};

}  // namespace raftkv::tools::dump
