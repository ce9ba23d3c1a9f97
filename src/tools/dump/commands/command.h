// Provides the base class of raftkv-dump's subcommands. Each subcommand has a file of its own,
// NAME_command.cc, and a line in commands.h.
//
// A command that opens one directory as a whole derives from DirectoryCommand
// (directory_command.h). A command derives directly from Command if it reads several directories,
// or must continue when a directory can't be opened. Damaged data may make RocksDB abort, so Run is
// called in a child process. Code that must continue after a crash uses CallInChild (child.h). Run
// may use gRPC, because nothing has started gRPC's threads before the fork.
#pragma once

#include <string>
#include <vector>

#include "common/cli/cli11.h"
#include "common/cli/point_flag.h"
#include "common/status.h"
#include "tools/dump/read/input.h"
#include "tools/dump/report.h"
#include "tools/support/decode_flags.h"

namespace raftkv::tools::dump {

class Command {
 public:
  virtual ~Command() = default;
  Command(const Command&) = delete;
  Command& operator=(const Command&) = delete;

  // Returns whether the command line names this subcommand.
  bool chosen() const { return app_->parsed(); }

  // Returns whether there is a password on the command line.
  virtual bool has_password() const { return !backup_.source.place.s3_secret_key.empty(); }

  // Adds raftkvctl's names for flags, unless the subcommand has another use for them.
  void AddAliases();

  // Runs the subcommand, and returns the exit code. The process must have no other threads.
  int Execute();

 protected:
  // Holds a subcommand's name and its text for --help. `example` is a complete shell command that
  // uses the directory data/n1. `shape` is what -o json writes.
  struct About {
    std::string name;
    std::string description;
    std::string example;
    Shape shape = Shape::kStream;
  };
  // Adds the subcommand and -o to `parent`, which must outlive it.
  Command(CLI::App* parent, const About& about);

  // Returns the subcommand's parser, for adding options: app()->add_option("--limit", limit_,
  // "...").
  CLI::App* app() { return app_; }

  // Adds the node's --data-dir as a required positional argument.
  void AddDirectory(std::string* path);

  // Works like AddDirectory, and also takes a backup or etcd's files. `input` is loaded before Run.
  void AddInput(Input* input, const std::string& name = "dir");
  // Adds --salvage, which makes the inputs tolerate damage. Call it after AddInput.
  void AddSalvage();
  void AddFillFrom();
  // Adds the flags that say how to read a continuous backup. AddInput does that too.
  void AddBackupChoice();
  const std::vector<std::string>& fill_from() const { return fill_from_; }
  const BackupChoice& backup_choice() const { return backup_; }
  // Lets the argument of AddDirectory be etcd's directory too.
  void AllowEtcdDirectory() { allows_etcd_ = true; }
  // Converts inputs in `*parent`, if that is not empty once the command line is parsed.
  void ConvertIn(const std::string* parent) { scratch_parent_ = parent; }

  // Says which state of a continuous backup is needed, unless --backup-at does. Call it in Prepare.
  void AimBackupAt(const backup::Target& target);

  // Adds --decode, which it returns, and the flags that go with it.
  CLI::Option* AddDecode() { return decode_.AddTo(app_); }
  // Returns null without --decode.
  const decode::Decoder* decoder() const { return decode_.decoder(); }

  void AddHexInput(const std::string& help) { app_->add_flag("--hex-input", hex_input_, help); }
  // Decodes a key from hexadecimal in place, if --hex-input was given.
  Status ApplyHexInput(std::string* key) const;

 private:
  // Checks the options (an error means exit code 2). Called first, in the parent process, so
  // scratch directories that it stores in members are removed even if the child crashes.
  virtual Status Prepare() { return Status::Ok(); }

  // Does the work, in the child process. A result of kCorruption is reported as one more problem.
  // Any other error means that the command could not run (exit code 2).
  virtual Status Run(Report* report) = 0;

  Status PrepareInputs();
  std::string AdviceFor(const Status& status) const;
  Status ReportSalvage(Report* report) const;
  Status LoadAndRun(Report* report);
  int RunAndReport(Report* report);

  CLI::App* const app_;
  const Shape shape_;
  std::string output_ = "text";
  std::vector<std::string*> directories_;
  std::vector<Input*> inputs_;
  BackupChoice backup_;
  std::optional<cli::GivenPoint> backup_at_;
  bool offers_salvage_ = false;
  bool salvages_ = false;
  std::vector<std::string> fill_from_;
  bool allows_etcd_ = false;
  bool hex_input_ = false;
  DecodeFlags decode_;
  const std::string* scratch_parent_ = nullptr;
};

inline constexpr char kSalvageAdvice[] =
    "with --salvage, the command reads past damage and lists what is missing";

}  // namespace raftkv::tools::dump
