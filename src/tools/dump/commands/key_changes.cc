#include "tools/dump/commands/key_changes.h"

#include "common/crc32c.h"
#include "tools/dump/read/log_write.h"

namespace raftkv::tools::dump {

std::vector<KeyEffect> EffectsOn(const store::Command& command, std::string_view key,
                                 const std::set<int64_t>& leases) {
  std::vector<KeyEffect> effects;
  const LogWrite write(command);
  for (const auto* put : write.puts) {
    if (put->key() != key) continue;
    effects.push_back({.value_bytes = put->value().size(),
                       .value_crc = Crc32c(put->value()),
                       .keeps_value = put->ignore_value(),
                       .lease = put->lease()});
  }
  for (const auto* del : write.deletes) {
    if (IsInRange(key, del->key(), del->range_end())) effects.push_back({.tombstone = true});
  }
  for (const int64_t id : write.ended_leases) {
    if (leases.contains(id)) effects.push_back({.tombstone = true, .lease = id});
  }
  return effects;
}

}  // namespace raftkv::tools::dump
