#include "store/records/log_summary.h"

#include <memory>
#include <string>

#include "store/records/command.h"

namespace raftkv::store {
namespace {

size_t MemoryOfListed(const Entry& entry) {
  constexpr size_t kAllocationBytes = 64;
  return sizeof(Entry) + kAllocationBytes + entry.bytes().size();
}

}  // namespace

bool IsLeaseCommand(std::string_view command) {
  using enum CommandType;
  return IsCommandAmong(command,
                        {kLeaseGrant, kLeaseRevoke, kLeaseExpire, kLeaseCheckpoint, kCopy});
}

void LogSummary::Add(LogPosition position, std::string_view command) {
  if (HasCommandType(command, CommandType::kAuth)) last_rights_change_ = position.index;
  if (!IsLeaseCommand(command)) return;
  lease_commands_.push_back({position.index, position.term, EntryKind::kCommand,
                             std::make_shared<const std::string>(command)});
  bytes_ += MemoryOfListed(lease_commands_.back());
  while (bytes_ > kBytesMax) ForgetOldest();
}

void LogSummary::ForgetLeaseCommandsTo(Index last) {
  while (!lease_commands_.empty() && lease_commands_.front().index <= last) ForgetOldest();
}

void LogSummary::ForgetOldest() {
  unlisted_to_ = lease_commands_.front().index;
  bytes_ -= MemoryOfListed(lease_commands_.front());
  lease_commands_.pop_front();
}

}  // namespace raftkv::store
