// Runs work in a child process, because the work may crash.
//
// Debian's RocksDB is built with its assertions on, and some damaged files make it abort where it
// could return a Status. This tool looks for damage, so it reports such a crash as a finding.
#pragma once

#include <functional>
#include <string>

#include "common/status.h"
#include "tools/dump/report.h"

namespace raftkv::tools::dump {

// Runs `work` with a Report on `output` in a forked child, and returns its exit code. If the child
// dies, what it had reported is still written. Its death is then reported as a problem, with the
// last line that it wrote to standard error, and the exit code is kExitProblems. The caller must
// have no other threads. Interrupts go to the child. The function returns once the child has ended,
// so that the caller can clean up.
int RunInChild(Output output, const std::function<int(Report*)>& work);

// Calls `work` in a forked child, so that the caller survives if `work` crashes. Returns its
// result, or kCorruption with how the child died and its last line on standard error (which goes
// nowhere else). May be used inside RunInChild. The caller must have opened no database, because
// the child would have none of the database's threads.
StatusOr<std::string> CallInChild(const std::function<StatusOr<std::string>()>& work);

// Works like CallInChild, for a result with several parts.
StatusOr<Json> CallInChildForJson(const std::function<StatusOr<Json>()>& work);

// Works like CallInChild, for work that writes to the file `fd` as it goes. `written` gets all of
// that, even after a crash. If `work` fails, what it wrote is the error's message.
Status CollectFromChild(const std::function<Code(int fd)>& work, std::string* written);

}  // namespace raftkv::tools::dump
