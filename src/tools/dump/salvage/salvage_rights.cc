#include "tools/dump/salvage/salvage_rights.h"

#include <algorithm>
#include <iterator>

#include "store/engine/kv_kinds.h"

namespace raftkv::tools::dump {

void SalvagedRights::Add(std::string_view key, std::string_view record) {
  if (!store::IsRightsKind(key.front())) return;
  records_.emplace_back(key, record);
  if (const Status status = state_.Load(key, record); status_.ok()) status_ = status;
}

void SalvagedRights::AddLost(const SstFile& table) {
  // If its range is unknown, the table may have held users and roles.
  const bool may_have_held =
      table.smallest.empty() ||
      std::any_of(std::begin(store::kRightsKinds), std::end(store::kRightsKinds), [&](char kind) {
        return table.smallest.front() <= kind && kind <= table.largest.front();
      });
  if (may_have_held) Doubt(table.name + ", which is lost, may have held some");
}

void SalvagedRights::Doubt(const std::string& why) {
  if (status_.ok()) status_ = Status(Code::kCorruption, why);
}

StatusOr<uint64_t> SalvagedRights::Finish() {
  if (status_.ok()) status_ = state_.Finish();
  if (!status_.ok()) return status_;
  return state_.revision();
}

}  // namespace raftkv::tools::dump
