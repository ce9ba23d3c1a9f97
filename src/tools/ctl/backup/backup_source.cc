#include "tools/ctl/backup/backup_source.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "backup/histories.h"
#include "backup/place/open_place.h"
#include "backup/place/place_flags.h"
#include "common/formats/moment.h"
#include "common/url.h"

namespace raftkv::tools::ctl {

std::vector<std::string> BackupSourceFlags::NamedFiles() const {
  std::vector<std::string> files = SplitCommas(place.old_key_files);
  files.insert(files.end(), {place.key_file, place.s3_credentials_file, place.s3_ca_file,
                             place.s3_web_identity_token_file});
  return files;
}

void AddBackupSourceFlags(CLI::App* command, BackupSourceFlags* flags) {
  backup::AddPlaceFlags(command, &flags->place, /*has_short_names=*/true);
  command->add_option(
      "--series", flags->series,
      "Use only the backup series whose name begins with this text, such as a cluster's id");
  command->add_option(
      "--history", flags->history,
      "Use only the cluster history whose id begins with this text; 'backup list' shows the ids");
  command->add_option("--scratch-dir", flags->scratch_dir,
                      "Temporary directory in which to rebuild the data (default: $TMPDIR or /tmp; "
                      "for restore, the new data directory)");
}

StatusOr<std::unique_ptr<BackupSource>> BackupSource::Open(const BackupSourceFlags& flags,
                                                           const Output& output) {
  std::unique_ptr<BackupSource> source(new BackupSource(output, flags.scratch_dir));
  RAFTKV_ASSIGN_OR_RETURN(source->place_, backup::OpenPlace(flags.place));
  RAFTKV_ASSIGN_OR_RETURN(source->catalog_, backup::ReadCatalog(source->place(), flags.series));
  if (!flags.history.empty()) RAFTKV_RETURN_IF_ERROR(source->ChooseHistory(flags.history));
  source->is_series_chosen_ = !flags.series.empty();
  return source;
}

Status BackupSource::ChooseHistory(const std::string& typed) {
  const std::string prefix = absl::AsciiStrToLower(absl::StripAsciiWhitespace(typed));
  const auto refuse = [&](const std::string& how_many) {
    return InvalidArgument("--history " + typed + " fits " + how_many + " of those in " +
                           place_->name() + ":" + backup::ListChoices(Choices()));
  };
  backup::Series chosen;
  for (const backup::Series& series : catalog_) {
    if (series.id().none() || !HistoryIdText(series.id()).starts_with(prefix)) continue;
    if (!chosen.id().none() && chosen.id() != series.id()) return refuse("several");
    chosen = series;
  }
  if (chosen.id().none()) return refuse("none");
  // A series that can't be read may be of that history too.
  KeepOnly([&chosen](const auto& series) {
    return backup::AreOfOneHistory(series, chosen) ||
           (series.is_locked() && series.cluster == chosen.cluster);
  });
  return Status::Ok();
}

Status BackupSource::CheckIsNotHalfCopied() const {
  if (is_series_chosen_) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const auto all, backup::ReadOtherOutlines(place_.get(), "", catalog_));
  for (const backup::Series& series : all) {
    if (!backup::MayBeHalfCopied(series, &catalog_.back())) continue;
    return {Code::kFailedPrecondition,
            "the newest data may be in series " + series.name +
                ", which has no intact mark. If it is being copied, wait for that. To "
                "do without it, add --series " +
                catalog_.back().name};
  }
  return Status::Ok();
}

bool BackupSource::KeepOnly(const std::function<bool(const backup::Series&)>& is_kept) {
  if (std::ranges::none_of(catalog_, is_kept)) return false;
  std::erase_if(catalog_, std::not_fn(is_kept));
  return true;
}

std::vector<const backup::Series*> BackupSource::Choices() const {
  std::vector<const backup::Series*> all;
  all.reserve(catalog_.size());
  for (const backup::Series& series : catalog_) all.push_back(&series);
  return backup::LastOfEachLog(all);
}

StatusOr<backup::RebuildOptions> BackupSource::NewStateOptions() {
  if (scratch_ == nullptr) {
    RAFTKV_ASSIGN_OR_RETURN(scratch_, ScratchDirectory::Make(scratch_parent_));
  }
  backup::RebuildOptions options{scratch_->path() + "/state" + std::to_string(++states_)};
  options.engine.block_cache_bytes = 64 << 20;
  options.on_read = [this](uint64_t bytes) { progress_.Add(bytes); };
  return options;
}

// Only the next mark can tell whether anything has happened since the last one.
Status BackupSource::WaitForMarkAfter(int64_t time_ms) {
  backup::Series& series = catalog_.back();
  if (!series.latest || series.latest->time_ms() >= time_ms || time_ms > NowMs())
    return Status::Ok();
  const auto quiet_ms = static_cast<int64_t>(series.latest->quiet_ms);
  const int64_t overdue_ms = series.latest->time_ms() + quiet_ms * 3 / 2;
  if (NowMs() >= overdue_ms) return Status::Ok();
  *output_.err << "raftkvctl: waiting up to " << FormatSpan(overdue_ms - NowMs())
               << " for the cluster to confirm its backup up to that time\n";
  for (int64_t marked_ms = 0; marked_ms < time_ms && NowMs() < overdue_ms;) {
    std::this_thread::sleep_for(std::chrono::milliseconds(quiet_ms / 50));
    RAFTKV_ASSIGN_OR_RETURN(const backup::Series marks, backup::ReadMarks(place(), series.name));
    marked_ms = marks.LastTimeMs();
  }
  RAFTKV_ASSIGN_OR_RETURN(series, backup::ReadSeries(place(), series.name));
  return Status::Ok();
}

StatusOr<std::unique_ptr<backup::RebuiltState>> BackupSource::Rebuild(
    const backup::Target& target, const std::string& revision_flag) {
  if (target.time_ms) RAFTKV_RETURN_IF_ERROR(WaitForMarkAfter(*target.time_ms));
  if (!target.time_ms && !target.revision) RAFTKV_RETURN_IF_ERROR(CheckIsNotHalfCopied());
  RAFTKV_ASSIGN_OR_RETURN(backup::RebuildOptions options, NewStateOptions());
  options.revision_flag = revision_flag;
  return backup::Rebuild(place(), catalog_, target, options, [this](const std::string& warning) {
    *output_.err << "raftkvctl: warning: " << warning << "\n";
  });
}

}  // namespace raftkv::tools::ctl
