#include "tools/dump/read/backup_input.h"

#include <absl/strings/str_replace.h>

#include <filesystem>
#include <sstream>

#include "backup/place/place_flags.h"
#include "common/formats/moment.h"
#include "datadir/open.h"
#include "tools/dump/rebuild/rebuild.h"

#include "tools/support/text.h"

namespace raftkv::tools::dump {

bool IsContinuousBackup(const std::string& path) {
  if (path.starts_with("s3://")) return true;
  std::error_code error;
  if (std::filesystem::exists(datadir::DatabasePath(path), error)) return false;
  for (const auto& folder : std::filesystem::directory_iterator(path, error)) {
    if (backup::ParseSeriesName(folder.path().filename().string())) return true;
  }
  return false;
}

void AddBackupFlags(CLI::App* app, ctl::BackupSourceFlags* flags) {
  const size_t own = app->get_options().size();
  backup::AddPlaceFlags(app, &flags->place, /*has_short_names=*/true);
  // They would outnumber each command's own flags in its help.
  const std::vector<CLI::Option*> options = app->get_options();
  for (size_t i = own; i < options.size(); ++i) options[i]->group("");
  app->add_option(
      "--series", flags->series,
      "In a continuous backup, use only the series whose name begins with this text. The flags for "
      "the encryption key and for S3 are the same as for 'raftkvctl backup list'");
  app->add_option(
      "--backup-history", flags->history,
      "In a continuous backup, use only the cluster history whose id begins with this text");
}

StatusOr<Json> ReadBackupState(
    const BackupChoice& choice, const std::string& scratch,
    const std::function<Status(const backup::Series&, store::SnapshotSource*)>& use) {
  ctl::BackupSourceFlags flags = choice.source;
  flags.scratch_dir = scratch;
  std::ostringstream warnings;
  const ctl::Output output{nullptr, &warnings, &warnings};
  RAFTKV_ASSIGN_OR_RETURN(const auto source, ctl::BackupSource::Open(flags, output));
  RAFTKV_ASSIGN_OR_RETURN(const auto state, source->Rebuild(choice.target, "--backup-at"));
  const backup::Series& series = state->series();
  Json json{{"kind", "continuous backup"},
            {"bytes", series.bytes()},
            {"cluster_id", IdText(series.cluster.value())},
            {"series", series.name},
            {"as_of", FormatMoment(choice.target.time_ms.value_or(state->last_moment().time_ms))},
            {"warnings", absl::StrReplaceAll(warnings.str(), {{"raftkvctl: ", "raftkv-dump: "}})}};

  RAFTKV_ASSIGN_OR_RETURN(const auto snapshot, state->ToSnapshot());
  RAFTKV_RETURN_IF_ERROR(use(series, snapshot.get()));
  return json;
}

}  // namespace raftkv::tools::dump
