// raftkv-dump import: puts exported keys into a running cluster.
#include <chrono>
#include <memory>

#include <fmt/core.h>

#include "tools/client/client.h"
#include "tools/client/password.h"
#include "tools/client/tls_flags.h"
#include "tools/ctl/subcommands.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/export_format.h"
#include "tools/dump/commands/importer.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

class ImportCommand : public Command {
 public:
  explicit ImportCommand(CLI::App* app)
      : Command(app,
                {.name = "import",
                 .description =
                     "Put the keys of an export (JSON lines) into a running cluster. Skips keys "
                     "that already have the same value, so an interrupted import can be run again. "
                     "Stops at a key that has a different value, unless --overwrite is given",
                 .example = "raftkv-dump import keys.jsonl --endpoints 127.0.0.1:2379",
                 .shape = Shape::kDocument}) {
    CLI::App* const options = this->app();
    options->add_option("file", file_, "A file that 'raftkv-dump export' wrote")->required();
    options->add_option("--endpoints", endpoints_, "Nodes to ask, host:port, separated by commas")
        ->envname("RAFTKVCTL_ENDPOINTS")
        ->capture_default_str();
    ctl::AddTlsOptions(options, &tls_);
    ctl::AddLoginOptions(options, &login_);
    options->add_flag("--overwrite", overwrite_, "Replace keys that have another value");
    options->add_flag("--partial", partial_, "Also accept an export in which keys are missing");
    options->add_flag("--no-bump-revision", no_bump_revision_,
                      "Don't raise the revision of an empty cluster above the export's");
    client_.command_timeout = std::chrono::seconds(30);
    ctl::AddDurationOption(options, "--command-timeout", &client_.command_timeout,
                           "Timeout for each transaction, including retries")
        ->default_str("30s");
  }

  bool has_password() const override { return login_.has_password(); }

 private:
  Status Prepare() override {
    RAFTKV_RETURN_IF_ERROR(ctl::SetEndpoints(endpoints_, tls_, &client_));
    RAFTKV_ASSIGN_OR_RETURN(client_.login, ctl::MakeLogin(login_));
    if (client_.login != nullptr) RAFTKV_RETURN_IF_ERROR(client_.login->Prepare());
    return Status::Ok();
  }

  Status Run(Report* report) override;
  StatusOr<ExportEnd> CheckFile() const;

  std::string file_;
  std::string endpoints_ = "127.0.0.1:2379";
  bool overwrite_ = false;
  bool partial_ = false;
  bool no_bump_revision_ = false;
  ctl::TlsFlags tls_;
  ctl::LoginFlags login_;
  ctl::ClientOptions client_;
};

// Reads all of it, before anything is sent.
StatusOr<ExportEnd> ImportCommand::CheckFile() const {
  RAFTKV_ASSIGN_OR_RETURN(const auto reader, ExportReader::Open(file_));
  Progress progress("checking", "keys");
  ExportedKey key;
  for (;;) {
    RAFTKV_ASSIGN_OR_RETURN(const bool more, reader->Next(&key));
    if (!more) break;
    progress.Add();
  }
  if (!reader->end().complete && !partial_) {
    return Status(Code::kFailedPrecondition,
                  file_ +
                      " says that not all keys could be read when it was made; --partial "
                      "imports what there is");
  }
  return reader->end();
}

Status ImportCommand::Run(Report* report) {
  RAFTKV_ASSIGN_OR_RETURN(const ExportEnd end, CheckFile());
  RAFTKV_ASSIGN_OR_RETURN(const auto reader, ExportReader::Open(file_));
  ctl::Client client(client_, ctl::Clock::Real());
  Importer importer(&client, overwrite_);
  Progress progress("importing", "keys", end.keys);
  const StatusOr<bool> is_behind =
      no_bump_revision_ ? StatusOr<bool>(false) : importer.RaiseIfEmpty(reader->header().revision);
  Status status = is_behind.status();
  ExportedKey key;
  while (status.ok()) {
    RAFTKV_ASSIGN_OR_RETURN(const bool more, reader->Next(&key));
    if (!more) break;
    status = importer.Add(std::move(key));
    progress.Add();
  }
  if (status.ok()) status = importer.Flush();
  const ImportCounts& counts = importer.counts();
  std::string text = fmt::format("{} keys imported, {} were there already, {} overwritten, of {}",
                                 counts.created, counts.present, counts.overwritten, end.keys);
  if (counts.leases > 0) {
    text += fmt::format("; {} had a lease, which is not of this cluster: they are here without",
                        counts.leases);
  }
  if (is_behind.ok() && *is_behind) {
    text +=
        "; this cluster's revision is below the export's: if you move clients here from the "
        "exported cluster, restart those that remember a revision";
  }
  report->Print(text, Json{{"type", "imported"},
                           {"keys", end.keys},
                           {"created", counts.created},
                           {"present", counts.present},
                           {"overwritten", counts.overwritten},
                           {"leases_left_out", counts.leases},
                           {"revision_is_behind", is_behind.ok() && *is_behind}});
  if (!status.ok()) {
    return Status(status.code() == Code::kCorruption ? Code::kInternal : status.code(),
                  "not all was imported: " + status.message());
  }
  return Status::Ok();
}

}  // namespace

std::unique_ptr<Command> MakeImportCommand(CLI::App* app) {
  return std::make_unique<ImportCommand>(app);
}

}  // namespace raftkv::tools::dump
