#include "torture/foreign/compare.h"

#include <fmt/core.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "torture/run.h"

namespace raftkv::torture {
namespace {

// Each run gets a process of its own, because its times count from the start of the process.
int RunInChild(const Options& options) {
  std::fflush(stdout);
  const pid_t child = fork();
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    std::exit(Run(options));
  }
  int status = 0;
  const bool has_exited = child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status);
  return has_exited ? WEXITSTATUS(status) : kExitCouldNotRun;
}

std::string SideBySide(const std::array<nlohmann::json, 2>& reports) {
  // Labels, and their places in the JSON report. Lists are counted.
  constexpr std::pair<const char*, const char*> kRows[] = {
      {"", "/system"},
      {"outcome", "/outcome"},
      {"acknowledged writes", "/writes/acknowledged"},
      {"  that were lost", "/writes/lost"},
      {"reads, writes and transactions", "/verdict"},
      {"other problems", "/problems"},
      {"faults", "/faults"},
      {"leaders", "/leaders"},
      {"operations that succeeded", "/operations/ok"},
      {"  were refused", "/operations/failed"},
      {"  got no answer", "/operations/unknown"},
      {"events of watches", "/watches/events"},
      {"leases", "/leases/leases"},
      {"locks", "/locks"}};
  std::string table;
  for (const auto& [label, place] : kRows) {
    table += fmt::format("{:<32}", label);
    for (const nlohmann::json& report : reports) {
      nlohmann::json value = report.at(nlohmann::json::json_pointer(place));
      if (value.is_null()) value = "unknown";
      if (value.is_array()) value = value.size();
      table += fmt::format("{:>12}", value.is_string() ? value.get<std::string>() : value.dump());
    }
    table += "\n";
  }
  return table;
}

int CannotCompare(const std::string& why) {
  std::fprintf(stderr, "raftkv-torture: %s\n", why.c_str());
  return kExitCouldNotRun;
}

}  // namespace

int CompareSystems(Options options) {
  if (const Status made = MakeDirectory(&options); !made.ok()) return CannotCompare(made.message());
  // The other system runs first, so that a mistake in its command shows at once.
  std::array<Options, 2> runs{options, options};
  runs[1].system = "raftkv";
  runs[1].start.clear();
  runs[1].node_flags.clear();
  std::array<nlohmann::json, 2> reports;
  std::string frames;
  int worst = 0;
  for (size_t i = 0; i < runs.size(); ++i) {
    runs[i].directory += "/" + runs[i].system;
    const int code = RunInChild(runs[i]);
    reports[i] = nlohmann::json::parse(std::ifstream(runs[i].directory + "/report.json"), nullptr,
                                       /*allow_exceptions=*/false);
    if (code == kExitCouldNotRun || !reports[i].is_object()) {
      const int failed =
          CannotCompare("there is nothing to compare, because " + runs[i].system + " did not run");
      return code == kExitNotProven ? code : failed;
    }
    if (worst == 0 || code == 1) worst = code;
    frames += "<iframe src='" + runs[i].system + "/report.html'></iframe>";
  }
  const std::string table = SideBySide(reports);
  const std::string path = options.directory + "/compare.html";
  std::ofstream page(path);
  page << "<!doctype html><meta charset=utf-8><title>raftkv-torture</title>"
       << "<style>iframe{width:48%;height:100em;margin:1%;border:0}</style><pre>" << table
       << "</pre>" << frames;
  if (!page.flush()) return CannotCompare("can't write " + path);
  std::printf("\n%sboth reports: %s\n", table.c_str(), path.c_str());
  return worst;
}

}  // namespace raftkv::torture
