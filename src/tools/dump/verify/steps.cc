#include "tools/dump/verify/steps.h"

#include "common/files/new_file.h"
#include "tools/dump/child.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {
namespace {

constexpr char kStepDone[] = "step_done";

}  // namespace

Status RunSteps(const std::vector<Step>& steps, uint64_t shown_max,
                const std::function<void(const Json&)>& show) {
  for (size_t next = 0; next < steps.size();) {
    const auto run = [&](int fd) {
      // What a child says, a JSON record a line; a crash leaves what was said before.
      const auto say = [fd](const Json& record) {
        WriteAll(fd, record.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n');
      };
      Findings findings(shown_max, say);
      for (size_t i = next; i < steps.size(); ++i) {
        const Progress progress(steps[i].name);
        if (!steps[i].run(&findings) && i == 0) break;
        say({{"type", kStepDone}});
      }
      return Code::kOk;
    };
    std::string said;
    const Status ended = CollectFromChild(run, &said);
    for (size_t at = 0, end = 0; (end = said.find('\n', at)) != said.npos; at = end + 1) {
      const Json record = Json::parse(said.substr(at, end - at));
      if (record.value("type", "") == kStepDone) {
        ++next;
      } else {
        show(record);
      }
    }
    if (ended.ok()) break;
    if (ended.code() != Code::kCorruption || next >= steps.size()) return ended;
    Findings(shown_max, show)
        .Damage("crash", {}, steps[next].name + ": " + ended.message(),
                "RocksDB met something that can't be, and gave up; a node would, too. What this "
                "step would have found behind it is not known");
    if (next == 0) break;
    ++next;
  }
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
