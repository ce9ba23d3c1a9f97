// Lets commands read a continuous backup, in a directory or a bucket.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include <functional>
#include "common/status.h"
#include "tools/ctl/backup/backup_source.h"
#include "tools/dump/report.h"

namespace raftkv::tools::dump {

// Says how to reach a backup, and which of its states is meant.
struct BackupChoice {
  ctl::BackupSourceFlags source;
  backup::Target target;
};

bool IsContinuousBackup(const std::string& path);

void AddBackupFlags(CLI::App* app, ctl::BackupSourceFlags* flags);

// Gives the chosen state to `use`, and describes it. The field "warnings" has lines for the user.
// Works in the directory `scratch`.
StatusOr<Json> ReadBackupState(
    const BackupChoice& choice, const std::string& scratch,
    const std::function<Status(const backup::Series&, store::SnapshotSource*)>& use);

}  // namespace raftkv::tools::dump
