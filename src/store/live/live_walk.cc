#include "store/live/live_walk.h"

#include <string>

namespace raftkv::store {

Status LiveWalk::Run(std::string_view begin, std::string_view end) {
  if (!IsBelowEnd(begin, end)) return Status::Ok();
  if (index_ == nullptr) return ScanDisk(begin, end);
  piece_.begin = begin;
  do {
    if (index_->Read(end, at_, wants_values_, &piece_)) {
      RAFTKV_RETURN_IF_ERROR(VisitPiece());
      piece_.MoveOn();
      continue;
    }
    const std::string from = piece_.begin;
    const std::string to = piece_.end;
    RAFTKV_RETURN_IF_ERROR(ScanDisk(from, to));
    if (goes_on_) LearnUpTo(to);
  } while (goes_on_ && piece_.begin != end);
  return Status::Ok();
}

Status LiveWalk::VisitPiece() {
  for (KeyVersion& version : piece_.versions) {
    if (version.mod.main > at_) {
      std::optional<KeyVersion> older;
      RAFTKV_RETURN_IF_ERROR(FindOnDisk(version.key, &older));
      if (!older) continue;
      version = *older;
    }
    RAFTKV_RETURN_IF_ERROR(Prepare(&version, piece_));
    goes_on_ = visit_(version);
    if (!goes_on_) break;
  }
  return Status::Ok();
}

bool LiveWalk::Found(const KeyVersion& version) {
  if (index_ == nullptr || !learns_) return goes_on_ = visit_(version);
  if (piece_.is_full() || piece_.versions.size() >= index_->leaf_keys()) LearnUpTo(version.key);
  piece_.Add(version.value.size() <= LiveEntry::kValueBytesMax ? version : version.WithoutValue());
  goes_on_ = visit_(version);
  if (!goes_on_) LearnUpTo(std::string(piece_.versions.back().key) + '\0');
  return goes_on_;
}

void LiveWalk::Reached(std::string_view key) {
  const std::string_view last = piece_.versions.empty() ? piece_.begin : piece_.versions.back().key;
  if (index_ != nullptr && key > last) LearnUpTo(key);
}

void LiveWalk::LearnUpTo(std::string_view end) {
  piece_.end = end;
  constexpr size_t kLuckyPieces = 32;
  if (!pieces_to_insist_on_)
    pieces_to_insist_on_ = wants_values_ && index_->DrawLot() ? kLuckyPieces : 0;
  const bool insists = *pieces_to_insist_on_ > 0;
  if (insists) --*pieces_to_insist_on_;
  if (learns_) index_->Learn(piece_, at_, wants_values_, insists);
  piece_.MoveOn();
}

}  // namespace raftkv::store
