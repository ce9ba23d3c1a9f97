#include "torture/backup/backup_tools.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <optional>

#include "common/formats/base64.h"
#include "common/text.h"
#include "torture/process.h"
#include "torture/waiting.h"

namespace raftkv::torture {
namespace {

constexpr double kToolSeconds = 10 * 60;

StatusOr<std::string> FindTool(const std::string& name, const std::string& raftkvd,
                               const std::string& otherwise) {
  for (const std::filesystem::path& directory :
       {std::filesystem::path(raftkvd).parent_path(), std::filesystem::path(otherwise)}) {
    const std::string path = directory / name;
    if (access(path.c_str(), X_OK) == 0) return path;
  }
  return Status(Code::kNotFound, "there is no " + name + " beside raftkvd");
}

}  // namespace

StatusOr<BackupTools> BackupTools::Make(const std::string& raftkvd, const std::string& otherwise,
                                        const std::string& directory) {
  BackupTools tools;
  RAFTKV_ASSIGN_OR_RETURN(tools.ctl_, FindTool("raftkvctl", raftkvd, otherwise));
  RAFTKV_ASSIGN_OR_RETURN(tools.dump_, FindTool("raftkv-dump", raftkvd, otherwise));
  // A new name, because the backup of an earlier run would be taken for part of this one.
  tools.home_ = directory + "/backup-XXXXXX";
  if (mkdtemp(tools.home_.data()) == nullptr) return SystemError("make " + tools.home_);
  const StatusOr<std::string> help = tools.Call({raftkvd, "--help"});
  if (help.ok() && help->contains("--backup-to")) return tools;
  std::error_code error;
  std::filesystem::remove_all(tools.home_, error);
  return Status(Code::kNotFound, raftkvd + " has no --backup-to");
}

StatusOr<std::string> BackupTools::Call(const std::vector<std::string>& command) const {
  const std::string path = home_ + "/output";
  unlink(path.c_str());
  Process process;
  RAFTKV_RETURN_IF_ERROR(process.Start(command, {"TMPDIR=" + home_}, path));
  std::optional<int> status;
  WaitFor(kToolSeconds, [&] {
    status = process.Ended();
    return status.has_value();
  });
  if (!status) return Status(Code::kDeadlineExceeded, Join(command, " ") + " did not end");
  std::ifstream file(path, std::ios::binary);
  std::string said{std::istreambuf_iterator<char>(file), {}};
  if (*status == 0) return said;
  const bool is_of_machine = (WIFSIGNALED(*status) && WTERMSIG(*status) == SIGKILL) ||
                             said.contains("No space left on device");
  return Status(is_of_machine ? Code::kResourceExhausted : Code::kUnavailable,
                Join(command, " ") + " ended with " + HowItEnded(*status) + ": " + said);
}

StatusOr<std::vector<BackupSpan>> BackupTools::List() const {
  RAFTKV_ASSIGN_OR_RETURN(const std::string said,
                          Call({ctl_, "backup", "list", place(), "-w", "json"}));
  std::vector<BackupSpan> spans;
  try {
    const nlohmann::json list = nlohmann::json::parse(said);
    for (const nlohmann::json& series : list.at("series")) {
      for (const nlohmann::json& span : series.at("spans")) {
        spans.push_back({series.at("name"), span.at("from_ms"), span.at("to_ms"),
                         span.at("from_revision"), span.at("to_revision")});
      }
    }
  } catch (const nlohmann::json::exception& error) {
    return Status(Code::kUnavailable,
                  std::string("the list of the backup is malformed: ") + error.what());
  }
  std::ranges::stable_sort(spans, {}, &BackupSpan::from_revision);
  return spans;
}

Status BackupTools::Verify() const { return Call({ctl_, "backup", "verify", place()}).status(); }

StatusOr<etcdserverpb::RangeResponse> BackupTools::Restore(const std::vector<std::string>& flags,
                                                           const std::string& prefix) const {
  const std::string data = home_ + "/restored";
  const std::string keys = home_ + "/restored.json";
  std::error_code ignored;
  std::filesystem::remove_all(data, ignored);
  // No node is started on it, so nobody uses the URL.
  std::vector<std::string> restore = {ctl_,
                                      "backup",
                                      "restore",
                                      place(),
                                      "--data-dir=" + data,
                                      "--name=n",
                                      "--initial-cluster-token=restored",
                                      "--initial-advertise-peer-urls=http://127.0.0.1:2380",
                                      "--no-bump-revision"};
  restore.insert(restore.end(), flags.begin(), flags.end());
  RAFTKV_RETURN_IF_ERROR(Call(restore).status());
  RAFTKV_RETURN_IF_ERROR(
      Call({dump_, "export", data, "--format=etcdctl", "--prefix=" + prefix, "--out=" + keys})
          .status());
  etcdserverpb::RangeResponse restored;
  try {
    const nlohmann::json exported = nlohmann::json::parse(std::ifstream(keys));
    restored.mutable_header()->set_revision(exported.at("header").at("revision"));
    for (const nlohmann::json& key : exported.at("kvs")) {
      mvccpb::KeyValue* kv = restored.add_kvs();
      kv->set_key(FromBase64(key.at("key").get<std::string>()).value_or(""));
      kv->set_value(FromBase64(key.at("value").get<std::string>()).value_or(""));
      kv->set_create_revision(key.at("create_revision"));
      kv->set_mod_revision(key.at("mod_revision"));
      kv->set_version(key.at("version"));
      kv->set_lease(key.value("lease", int64_t{0}));
    }
  } catch (const nlohmann::json::exception& error) {
    return Status(Code::kUnavailable, keys + " is malformed: " + error.what());
  }
  return restored;
}

}  // namespace raftkv::torture
