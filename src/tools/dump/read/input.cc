#include "tools/dump/read/input.h"

#include <algorithm>
#include <filesystem>

#include <fmt/core.h>

#include "datadir/open.h"
#include "etcd/convert.h"
#include "etcd/import.h"
#include "store/files/engine_files.h"
#include "tools/dump/child.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/salvage/salvage.h"
#include "tools/support/backup_file.h"
#include "tools/support/new_cluster.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

constexpr char kLossesFile[] = "/losses";

StatusOr<store::RestoreOptions> OptionsForReading(const std::string& out) {
  RAFTKV_ASSIGN_OR_RETURN(
      store::RestoreOptions options,
      NewClusterOptions({.name = "file", .bump_revision = 0, .mark_compacted = false}, out));
  options.engine = ScratchEngineOptions(options.engine.path);
  return options;
}

// Makes the directory `out` from a state, with the same cluster id and revisions.
Status RestoreForReading(store::SnapshotSource* snapshot, const std::string& out) {
  RAFTKV_ASSIGN_OR_RETURN(store::RestoreOptions options, OptionsForReading(out));
  options.identity.cluster = snapshot->header().cluster;
  return store::RestoreFrom(snapshot, options);
}

StatusOr<Json> ConvertEtcdDirectory(const std::string& path, const std::string& out,
                                    etcd::Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(const etcd::DataDirectory directory,
                          etcd::OpenDataDirectory(path, "", progress));
  RAFTKV_RETURN_IF_ERROR(
      etcd::Convert(directory, "etcd", ScratchEngineOptions(datadir::DatabasePath(out)), progress)
          .status());
  const etcd::Log& log = directory.log;
  const etcd::Database::Facts& facts = directory.database->facts();
  // The stored commit index lags, but a single member commits whatever it has.
  const Index certain = std::max(log.commit, facts.applied_index);
  const bool has_doubts = directory.members.present.size() > 1 && log.last.index > certain;
  return Json{{"kind", "etcd directory"},
              {"bytes", facts.file_bytes},
              {"cluster_id", IdText(log.cluster.value())},
              {"node_id", IdText(log.member.value())},
              {"members", directory.members.present.size()},
              {"last_term", log.last.term.value()},
              {"last_index", log.last.index.value()},
              {"replayed_entries", directory.Tail().size()},
              {"unconfirmed_entries", has_doubts ? log.last.index - certain : 0}};
}

StatusOr<Json> ConvertFile(const std::string& path, const std::string& out,
                           etcd::Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(store::RestoreOptions options, OptionsForReading(out));
  RAFTKV_ASSIGN_OR_RETURN(const etcd::FileKind kind, etcd::KindOfFile(path));
  const auto describe = [](const char* what, const store::SnapshotFileInfo& info) {
    Json json{{"kind", what}, {"bytes", info.bytes}, {"sha256", Hex(info.digest)}};
    if (!info.header.cluster.none()) json["cluster_id"] = IdText(info.header.cluster.value());
    return json;
  };
  if (kind == etcd::FileKind::kRaftkvBackup) {
    RAFTKV_ASSIGN_OR_RETURN(const auto header, store::ReadSnapshotFileHeader(path));
    options.identity.cluster = header.cluster;
    RAFTKV_ASSIGN_OR_RETURN(const auto info, RestoreBackupFile(path, header, options));
    return describe("raftkv backup", info);
  }
  RAFTKV_ASSIGN_OR_RETURN(const auto database,
                          etcd::OpenDatabase(path, etcd::DigestRule::kIfPresent, progress));
  options.identity.cluster = database->is_own() ? database->facts().own_cluster : ClusterId();
  RAFTKV_ASSIGN_OR_RETURN(const auto info, etcd::Import(*database, options, progress));
  if (!database->facts().has_digest) return describe("etcd database", info);
  return describe(database->is_own() ? "raftkv backup in etcd's format" : "etcd snapshot", info);
}

}  // namespace

std::string EtcdDirectoryOf(const std::string& path) {
  if (etcd::HasEtcdFiles(path)) return path;
  std::error_code error;
  const std::filesystem::path member = std::filesystem::canonical(path, error);
  const bool is_member = member.filename() == "member" && etcd::HasEtcdFiles(member.parent_path());
  return is_member ? member.parent_path().string() : "";
}

std::string NodeDirectoryIn(const std::string& path) {
  const std::string own = path + "/" + etcd::kConvertedFolder;
  std::error_code error;
  const bool is_taken_over = !std::filesystem::exists(datadir::DatabasePath(path), error) &&
                             std::filesystem::is_directory(datadir::DatabasePath(own), error);
  return is_taken_over ? own : path;
}

bool NeedsConversion(const std::string& path) {
  std::error_code error;
  return std::filesystem::is_regular_file(path, error) || !EtcdDirectoryOf(path).empty() ||
         IsContinuousBackup(path);
}

Status Input::Prepare(const std::string& scratch_parent, const BackupChoice& choice) {
  choice_ = choice;
  choice_.source.place.place = given_;
  is_backup_ = IsContinuousBackup(given_);
  if (fill_from_) is_backup_ = false;  // it is read like any other copy
  if (is_backup_ && !converts_backup_) return Status::Ok();
  directory_ = NodeDirectoryIn(given_);
  if (directory_ != given_ && etcd::HasEtcdFiles(given_)) {
    fmt::print(stderr,
               "raftkv-dump: note: this is raftkv's data in {}; for etcd's, give {}/member\n",
               directory_, given_);
  }
  if (!fill_from_ && !NeedsConversion(directory_)) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(scratch_, ScratchDirectory::Make(scratch_parent));
  directory_ = scratch_->path();
  return Status::Ok();
}

StatusOr<Json> Input::Convert() const {
  Progress shown("converting " + given_);
  if (fill_from_) return ConvertBySalvage();
  if (is_backup_) {
    return ReadBackupState(choice_, directory_, [this](const backup::Series&, auto* snapshot) {
      return RestoreForReading(snapshot, directory_);
    });
  }
  etcd::Progress progress(shown.Renamer(), nullptr);
  const std::string etcd_directory = EtcdDirectoryOf(given_);
  return etcd_directory.empty() ? ConvertFile(given_, directory_, &progress)
                                : ConvertEtcdDirectory(etcd_directory, directory_, &progress);
}

StatusOr<Json> Input::ConvertBySalvage() const {
  RAFTKV_ASSIGN_OR_RETURN(const auto work, ScratchDirectory::Make(directory_));
  RAFTKV_ASSIGN_OR_RETURN(const Salvaged salvaged,
                          Salvage({Paths(), choice_, work->path(), Purpose::kReading}));
  const Losses& losses = salvaged.draft->losses;
  RAFTKV_RETURN_IF_ERROR(store::RenameNew(losses.path(), directory_ + kLossesFile));
  RAFTKV_ASSIGN_OR_RETURN(const auto snapshot, salvaged.draft->ToSnapshot());
  RAFTKV_RETURN_IF_ERROR(RestoreForReading(snapshot.get(), directory_));
  Json json{{"kind", "salvaged state"},
            {"bytes", snapshot->header().bytes_expected},
            {"losses", losses.count()}};
  if (const ClusterId id = snapshot->header().cluster; !id.none())
    json["cluster_id"] = IdText(id.value());
  return json;
}

Status Input::ReportSalvage(const std::string& prefix, Report* report) const {
  return fill_from_ ? ReportLosses(directory_ + kLossesFile, prefix, report) : Status::Ok();
}

std::vector<std::string> Input::Paths() const {
  std::vector<std::string> paths{given_};
  if (fill_from_) paths.insert(paths.end(), fill_from_->begin(), fill_from_->end());
  return paths;
}

// In a process of its own, because some commands fork, which they can't once RocksDB has threads.
Status Input::Load() {
  if (!is_converted()) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const std::string source, CallInChild([&]() -> StatusOr<std::string> {
                            const StatusOr<Json> json = Convert();
                            if (!json.ok()) return json.status();
                            return json->dump(-1, ' ', false, Json::error_handler_t::replace);
                          }));
  source_ = Json::parse(source);
  if (is_backup_) {
    fmt::print(stderr,
               "{}raftkv-dump: note: this is the backup's state as of {}; 'raftkv-dump changes' "
               "searches all that it holds\n",
               source_.value("warnings", ""), source_.value("as_of", ""));
    source_.erase("warnings");
  }
  if (source_["kind"] == "etcd database") {
    fmt::print(
        stderr,
        "raftkv-dump: note: {} has no SHA-256, so damage within its values can't be noticed, "
        "and the last writes may be only in etcd's log\n",
        given_);
  }
  if (const uint64_t unconfirmed = source_.value("unconfirmed_entries", uint64_t{0});
      unconfirmed > 0) {
    fmt::print(
        stderr,
        "raftkv-dump: note: this includes the last {} entries of etcd's log, which may never "
        "have been committed\n",
        unconfirmed);
  }
  return Status::Ok();
}

std::string Input::SourceText() const {
  std::string text =
      source_["kind"].get<std::string>() + ", " + HumanBytes(source_["bytes"].get<uint64_t>());
  for (const auto& [name, value] : source_.items()) {
    if (name == "kind" || name == "bytes") continue;
    text += ", " + name + " " + (value.is_string() ? value.get<std::string>() : value.dump());
  }
  return text;
}

}  // namespace raftkv::tools::dump
