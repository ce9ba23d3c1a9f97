// Says which moments of a series can be restored. It goes by the names and sizes of files; only
// verify.h reads them all.
#pragma once

#include <string>
#include <vector>

#include "backup/catalog.h"
#include "common/status.h"

namespace raftkv::backup {

// Holds a stretch of a series in which every moment can be restored.
struct Span {
  Moment from;
  Moment to;
};

struct Survey {
  std::vector<Span> spans;
  std::vector<std::string> faults;  // each names a file
};

// Says what can be restored if the files that have a plausible size are intact.
StatusOr<Survey> SurveySeries(Place* place, const Series& series);

}  // namespace raftkv::backup
