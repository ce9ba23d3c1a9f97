#include "server/admission/rooms/places.h"

#include <string>

namespace raftkv::server {

Status Places::Enter(Holder holder) {
  const MutexLock lock(&mutex_);
  if (taken_.Admits(holder, 1, kind_.count, taken_.total())) {
    taken_.Add(holder, 1);
    return Status::Ok();
  }
  Status refusal = refusals_->Refuse(kind_.limit, taken_.Culprit());
  if (kind_.plural.empty()) return refusal;
  return {Code::kResourceExhausted, "raftkv: too many " + std::string(kind_.plural) +
                                        " at once; try again when one has ended"};
}

void Places::Leave(Holder holder) {
  const MutexLock lock(&mutex_);
  taken_.Remove(holder, 1);
}

}  // namespace raftkv::server
