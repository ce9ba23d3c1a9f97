#include "tools/salvage/sources.h"

namespace raftkv::tools::dump {

Status Zipper::ForEach(const std::function<Status(std::span<const Found>)>& visit) {
  std::vector<Lane*> lowest;
  for (Lane& lane : lanes_) lowest.push_back(&lane);
  for (std::vector<Found> found;; found.clear()) {
    for (Lane* const lane : lowest) {
      RAFTKV_ASSIGN_OR_RETURN(lane->record, lane->cursor->Next());
    }
    lowest.clear();
    for (Lane& lane : lanes_) {
      if (lane.record == nullptr) continue;
      const int order =
          lowest.empty()
              ? 0
              : lane.record->key.substr(1).compare(lowest.front()->record->key.substr(1));
      if (order < 0) lowest.clear();
      if (order <= 0) lowest.push_back(&lane);
    }
    if (lowest.empty()) return Status::Ok();
    for (const Lane* const lane : lowest) found.push_back({lane->record, lane->source});
    RAFTKV_RETURN_IF_ERROR(visit(found));
  }
}

Zipper ZipKind(const Sources& sources, char kind) {
  Zipper zipper;
  for (size_t i = 0; i < sources.size(); ++i)
    zipper.Add(sources[i]->Read(KeySpan::OfKind(kind)), i);
  return zipper;
}

Status ErrOtherHistory(const std::string& evidence) {
  return InvalidArgument("the copies are not of the same history: " + evidence +
                         ". Give --fill-from only members and backups of the same cluster, from "
                         "after its last restore");
}

}  // namespace raftkv::tools::dump
