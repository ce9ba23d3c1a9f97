#include "tools/dump/commands/command.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <optional>

#include "tools/dump/child.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

int CouldNotRun(const std::string& message) {
  std::fprintf(stderr, "raftkv-dump: %s\n", message.c_str());
  return kExitCouldNotRun;
}

}  // namespace

Command::Command(CLI::App* parent, const About& about)
    : app_(parent->add_subcommand(about.name, about.description)), shape_(about.shape) {
  app_->add_option("-o,-w,--output,--write-out", output_,
                   "text, json (one document) or jsonl (one record per line)")
      ->capture_default_str();
  app_->footer("Example:\n  " + about.example);
}

void Command::AddDirectory(std::string* path) {
  app_->add_option("dir", *path, "The node's --data-dir")->required();
  directories_.push_back(path);
}

void Command::AddInput(Input* input, const std::string& name) {
  app_->add_option(name, *input->argument(),
                   "A node's --data-dir, a backup file, a continuous backup (DIR or s3://...), or "
                   "etcd's snapshot or data directory")
      ->required();
  inputs_.push_back(input);
  if (inputs_.size() == 1) AddBackupChoice();
}

void Command::AddSalvage() {
  offers_salvage_ = true;
  app_->add_flag("--salvage", salvages_,
                 "Read whatever is readable in damaged files, apply the whole log, and list what "
                 "is missing or in doubt");
  if (inputs_.size() == 1) AddFillFrom();
}

void Command::AddFillFrom() {
  app_->add_option("--fill-from", fill_from_,
                   "Another member's directory, a snapshot or a continuous backup from which to "
                   "fill the gaps that the damage has left. May be repeated")
      ->allow_extra_args(false);
}

void Command::AddBackupChoice() {
  AddBackupFlags(app_, &backup_.source);
  cli::AddPointOption(app_, "--backup-at", &backup_at_, "Read a continuous backup as of this point")
      ->default_str("latest");
}

void Command::AddAliases() {
  if (inputs_.empty() || app_->get_option_no_throw("--history") != nullptr) return;
  app_->add_option("--history", backup_.source.history)->group("");
}

void Command::AimBackupAt(const backup::Target& target) {
  if (backup_at_ || !fill_from_.empty()) return;
  for (Input* input : inputs_) input->AimBackupAt(target);
}

Status Command::PrepareInputs() {
  if (backup_at_) backup_.target = {backup_at_->time_ms, backup_at_->revision, std::nullopt};
  for (std::string* path : directories_) {
    *path = NodeDirectoryIn(*path);
    if (!NeedsConversion(*path) || (allows_etcd_ && !EtcdDirectoryOf(*path).empty())) continue;
    return InvalidArgument(
        *path + " is not a directory of raftkv; backups and etcd's files are read " +
        "by summary, keys, history, changes, leases, users, sessions, usage, verify, " +
        "export, diff and salvage");
  }
  salvages_ = salvages_ || !fill_from_.empty();
  bool reads_backup = std::ranges::any_of(fill_from_, IsContinuousBackup);
  for (Input* input : inputs_) {
    if (salvages_) input->UseSalvage(fill_from_);
    reads_backup = reads_backup || IsContinuousBackup(input->given());
    RAFTKV_RETURN_IF_ERROR(
        input->Prepare(scratch_parent_ != nullptr ? *scratch_parent_ : "", backup_));
  }
  const bool chooses = backup_at_ || backup_.source.has_choice();
  if (chooses && !reads_backup && !inputs_.empty()) {
    return InvalidArgument(
        "--backup-at, --backup-history and --series are for a continuous backup, and " +
        inputs_.front()->given() + " is none");
  }
  return decode_.Prepare();
}

std::string Command::AdviceFor(const Status& status) const {
  return status.code() == Code::kCorruption && !salvages_ ? std::string("; ") + kSalvageAdvice : "";
}

Status Command::LoadAndRun(Report* report) {
  for (Input* input : inputs_) {
    Status status = input->Load();
    // For a comparison, exit code 1 would mean that the two differ.
    if (!status.ok() && inputs_.size() > 1) {
      return {Code::kFailedPrecondition, status.message() + AdviceFor(status)};
    }
    if (!status.ok()) return status;
  }
  // Shows that the command is alive wherever no step of it tells more.
  const Progress progress(app_->get_name());
  // The record of a document comes before its problems, and the last one of a stream counts them.
  if (shape_ == Shape::kStream) RAFTKV_RETURN_IF_ERROR(ReportSalvage(report));
  RAFTKV_RETURN_IF_ERROR(Run(report));
  return shape_ == Shape::kStream ? Status::Ok() : ReportSalvage(report);
}

Status Command::ReportSalvage(Report* report) const {
  for (const Input* input : inputs_) {
    RAFTKV_RETURN_IF_ERROR(
        input->ReportSalvage(inputs_.size() > 1 ? input->given() + ": " : "", report));
  }
  return Status::Ok();
}

Status Command::ApplyHexInput(std::string* key) const {
  if (!hex_input_) return Status::Ok();
  const std::optional<std::string> bytes = FromHex(*key);
  if (!bytes) return Status(Code::kInvalidArgument, "'" + *key + "' is not hexadecimal");
  *key = *bytes;
  return Status::Ok();
}

int Command::Execute() {
  const StatusOr<Format> format = ParseFormat(output_);
  if (!format.ok()) return CouldNotRun(format.status().message());
  if (const Status status = PrepareInputs(); !status.ok()) return CouldNotRun(status.message());
  if (const Status status = Prepare(); !status.ok()) return CouldNotRun(status.message());
  const int code = RunInChild({.format = *format, .shape = shape_, .fd = STDOUT_FILENO},
                              [this](Report* report) { return RunAndReport(report); });
  // Of a comparison, this code mostly means that the two differ.
  if (code == kExitProblems && offers_salvage_ && !salvages_ && inputs_.size() == 1) {
    std::fprintf(stderr, "raftkv-dump: %s\n", kSalvageAdvice);
  }
  return code;
}

int Command::RunAndReport(Report* report) {
  const Status status = LoadAndRun(report);
  if (status.code() == Code::kCorruption) {
    report->Problem(status.message() + (inputs_.size() > 1 ? AdviceFor(status) : ""));
  } else if (!status.ok()) {
    report->Flush();
    return CouldNotRun(status.message());
  }
  if (report->problems() > 0) {
    report->Flush();
    std::fprintf(stderr, "raftkv-dump: %zu problem(s) found\n", report->problems());
  }
  return report->exit_code();
}

}  // namespace raftkv::tools::dump
