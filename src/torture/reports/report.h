// Reports the results of a run as text, as JSON, and as one self-contained HTML page.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "check/checker.h"
#include "torture/backup/backup_proof.h"
#include "torture/clients/recorder.h"
#include "torture/faults/undo_log.h"
#include "torture/judges/data_ledger.h"
#include "torture/judges/lost_writes.h"
#include "torture/judges/stream_proof.h"
#include "torture/options.h"
#include "torture/reports/machine.h"
#include "torture/reports/program_report.h"
#include "torture/reports/store_meter.h"

namespace raftkv::torture {

struct Report {
  Options options;
  std::vector<std::string> left_out;  // faults that are not possible on this machine, and why
  double seconds = 0;                 // how long the run took
  bool interrupted = false;           // before --seconds were over
  std::vector<FaultSpan> faults;
  std::vector<LeaderChange> leaders;
  std::vector<Second> timeline;
  std::map<std::string, uint64_t> errors;  // why operations did not succeed, how often
  PowerCut power;
  int ended_by_full_disk = 0;  // how often a full disk ended a node, as documented
  check::CheckReport check;
  bool checked = false;
  StreamReport streams;
  BackupReport backup;
  WriteCount writes;  // of the clients in the history
  DataReport data;
  StoreActivity store;  // after the preload
  uint64_t operations = 0;
  double check_seconds = 0;
  std::vector<std::string> problems;  // failures besides the checker's; empty in a pass
  // Failures for which the machine or this program is to blame. They make the run "not proven".
  std::vector<std::string> hindrances;
  MachineUse machine;  // while faults were made
  CalmTime calm;
  std::string history;                   // the path of the history file
  std::optional<ProgramReport> program;  // only with a COMMAND
};

// Returns 0 if the run proved what was asked, 1 if something is wrong, and 3 if it is not proven.
// (The program exits with 2 if it could not run.)
int ExitCode(const Report& report);
// Returns the meaning of the exit code in words.
std::string OutcomeName(const Report& report);

// Returns why the run proves less than was asked, although nothing is wrong. Returns an empty list
// if it proves everything.
std::vector<std::string> NotProven(const Report& report);

std::string TextReport(const Report& report);
// Returns the program's output among the faults; empty without a program.
std::string TimelineText(const Report& report);
std::string JsonReport(const Report& report);
std::string HtmlReport(const Report& report);

// Holds the counts and latencies of the whole run.
struct Totals {
  uint64_t ok = 0;
  uint64_t failed = 0;
  uint64_t unknown = 0;
  uint32_t p50_us = 0;
  uint32_t p99_us = 0;
  uint32_t max_us = 0;
};
Totals TotalsOf(const std::vector<Second>& timeline);
// Returns the quantile `p` (0 to 1) of unsorted latencies; 0 if there are none.
uint32_t Percentile(std::vector<uint32_t> latencies_us, double p);

}  // namespace raftkv::torture
