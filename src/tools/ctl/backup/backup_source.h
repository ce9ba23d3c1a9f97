// Opens the continuous backup that a command line names, and rebuilds states from it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "backup/place/place_options.h"
#include "backup/rebuild.h"
#include "common/status.h"
#include "tools/ctl/commands.h"
#include "tools/support/progress.h"
#include "tools/support/scratch.h"

namespace CLI {
class App;
}

namespace raftkv::tools::ctl {

struct BackupSourceFlags {
  backup::PlaceOptions place;
  std::string series;   // the beginning of a series' name; empty: any
  std::string history;  // the beginning of a history's id; empty: any
  std::string scratch_dir;

  bool has_choice() const { return !series.empty() || !history.empty(); }
  // Returns the files with keys and credentials that these flags name. Some may be empty.
  std::vector<std::string> NamedFiles() const;
};

// Adds all flags but the one that names the place.
void AddBackupSourceFlags(CLI::App* command, BackupSourceFlags* flags);

// Must outlive the states that it makes. Warnings go to the output's error stream.
class BackupSource {
 public:
  // Returns kInvalidArgument if the flags are wrong. `output` must outlive the result.
  static StatusOr<std::unique_ptr<BackupSource>> Open(const BackupSourceFlags& flags,
                                                      const Output& output);

  backup::Place* place() const { return place_.get(); }
  const std::vector<backup::Series>& catalog() const { return catalog_; }
  // Drops all other series from the catalog. If none would be left, returns false instead.
  bool KeepOnly(const std::function<bool(const backup::Series&)>& is_kept);
  // Returns the last series of each log, as backup::ListChoices takes them.
  std::vector<const backup::Series*> Choices() const;

  // Returns options for a state in the scratch directory.
  StatusOr<backup::RebuildOptions> NewStateOptions();
  StatusOr<std::unique_ptr<backup::RebuiltState>> Rebuild(const backup::Target& target,
                                                          const std::string& revision_flag);

  // Fails if a series that is not whole may be newer than all in the catalog.
  Status CheckIsNotHalfCopied() const;

 private:
  BackupSource(const Output& output, std::string scratch_parent)
      : output_(output), scratch_parent_(std::move(scratch_parent)) {}

  Status ChooseHistory(const std::string& typed);
  Status WaitForMarkAfter(int64_t time_ms);

  const Output& output_;
  const std::string scratch_parent_;
  std::unique_ptr<backup::Place> place_;
  std::vector<backup::Series> catalog_;
  bool is_series_chosen_ = false;
  std::unique_ptr<ScratchDirectory> scratch_;
  int states_ = 0;
  Progress progress_{"reading the backup", Progress::kBytes};
};

}  // namespace raftkv::tools::ctl
