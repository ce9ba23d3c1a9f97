#include "torture/judges/stream_proof.h"

#include "torture/judges/watch_judge.h"

namespace raftkv::torture {
namespace {

constexpr size_t kWrongShown = 10;
constexpr char kLeases[] = "leases/";

}  // namespace

StatusOr<std::unique_ptr<StreamProof>> StreamProof::Start(const Options& options,
                                                          const std::vector<std::string>& endpoints,
                                                          const std::string& prefix,
                                                          Recorder* recorder) {
  RAFTKV_ASSIGN_OR_RETURN(const int64_t revision, NewestRevision(endpoints));
  std::unique_ptr<StreamProof> proof(
      new StreamProof(options, endpoints, prefix, revision + 1, recorder));
  proof->historian_.Start();
  proof->watchers_.Start();
  proof->leases_.Start();
  proof->lockers_.Start();
  return proof;
}

StreamProof::StreamProof(const Options& options, const std::vector<std::string>& endpoints,
                         const std::string& prefix, int64_t first, Recorder* recorder)
    : prefix_(prefix),
      historian_(options, endpoints, prefix, first, &pool_),
      watchers_(options, endpoints, prefix, first, &pool_, &historian_, recorder),
      leases_(options, endpoints, prefix + kLeases, recorder),
      lockers_(options, endpoints, prefix + "lock/", recorder) {}

void StreamProof::Stop() {
  leases_.Stop();
  lockers_.Stop();
  watchers_.Stop();
  historian_.Stop();
}

Status StreamProof::EndLeases(double seconds) {
  leases_.Stop();
  RAFTKV_RETURN_IF_ERROR(lockers_.Finish(seconds));
  return leases_.WaitUntilOver(seconds);
}

Status StreamProof::EndWatches(double seconds) {
  historian_.Stop();
  RAFTKV_RETURN_IF_ERROR(historian_.Finish(seconds));
  RAFTKV_RETURN_IF_ERROR(watchers_.WaitUntilServed(historian_.history(), seconds));
  is_complete_ = true;
  return Status::Ok();
}

StreamReport StreamProof::Judge(const check::History& operations) const {
  StreamReport report;
  report.is_complete = is_complete_;
  const auto add = [&](const std::string& what) {
    if (!what.empty() && report.wrong.size() < kWrongShown) report.wrong.push_back(what);
  };
  add(historian_.wrong());
  if (const std::string wrong = WrongWith(historian_.history()); !wrong.empty()) {
    add("the events of all keys contradict each other: " + wrong);
  }
  if (const std::string missing = MissingWrite(historian_.history(), operations);
      !missing.empty()) {
    add("no event tells of an acknowledged write: " + missing);
  }
  for (const WatchRecord& record : watchers_.records()) {
    ++report.watches;
    for (const WatchAnswer& answer : record.answers) report.events += answer.events.size();
    if (const std::string wrong = WrongWith(historian_.history(), record); !wrong.empty()) {
      add("watch " + record.name + ": " + wrong);
    }
  }
  const LeaseVerdict leases =
      JudgeLeases(historian_.history(), prefix_ + kLeases, leases_.records());
  report.wrong.insert(report.wrong.end(), leases.wrong.begin(), leases.wrong.end());
  report.locks = lockers_.checked();
  report.latest_end_ns = leases.latest_end_ns;
  report.leases = leases_.records().size();
  for (const LeaseRecord& lease : leases_.records()) report.promises += lease.promises.size();
  return report;
}

}  // namespace raftkv::torture
