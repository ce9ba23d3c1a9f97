#include "torture/reports/program_report.h"

#include "common/text.h"

namespace raftkv::torture {

std::string MissingTarget(Fault fault, const ProgramUse& use) {
  if (fault == Fault::kLostResponse && use.writes == 0) return "the program wrote nothing";
  if (fault == Fault::kPauseProgram && use.leases == 0) return "the program took no lease";
  if (fault == Fault::kStaleWatch && use.watches == 0) return "the program watched nothing";
  return "";
}

std::vector<std::string> LeaveOutFaultsWithoutTarget(const ProgramUse& use, Options* options) {
  std::vector<std::string> lines;
  std::erase_if(options->faults, [&](Fault fault) {
    const std::string lack = MissingTarget(fault, use);
    if (lack.empty() || options->named.contains(fault)) return false;
    lines.push_back(FaultName(fault) + ": " + lack);
    return true;
  });
  return lines;
}

std::vector<std::string> ProgramNotProven(const ProgramReport& program, const Options& options,
                                          const std::vector<Fault>& missing) {
  if (!program.trouble.empty()) return {program.trouble};
  if (program.use.calls == 0) {
    return {"the program never called the store: have it connect to RAFTKV_ENDPOINTS, without TLS"};
  }
  std::vector<std::string> why;
  const bool has_finished =
      program.successes >= static_cast<uint64_t>(options.repeat ? 1 : options.copies);
  if (program.failure.empty() && options.check.empty() && !has_finished) {
    why.emplace_back(
        "the program was stopped, and nothing judged its result: add --check, or give a test suite "
        "more time");
  }
  if (program.failure.empty() && !options.check.empty() && !program.has_passed_check) {
    why.emplace_back("--check was not run to its end");
  }
  std::vector<std::string> too_late;
  for (const Fault fault : missing) {
    std::string cause = MissingTarget(fault, program.use);
    if (!program.has_ended_early && program.misses.contains(fault)) {
      cause = program.misses.at(fault);
    }
    if (cause.empty()) {
      too_late.push_back(FaultName(fault));
    } else {
      why.push_back(FaultName(fault) + " had no effect, because " + cause);
    }
  }
  if (too_late.empty()) return why;
  why.push_back(program.has_ended_early
                    ? "the program ended before " + Join(too_late, ", ") + " came up: add --repeat"
                    : "the run ended before " + Join(too_late, ", ") + " came up: raise --seconds");
  return why;
}

}  // namespace raftkv::torture
