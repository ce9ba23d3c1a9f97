// The payload of a log entry (src/store/records/command.h), and its request checked as a leader does that
// gets it from another node.
#include "store/records/command.h"

#include <map>
#include <string>
#include <vector>

#include "fuzz/fuzz.h"
#include "store/rights/auth_state.h"
#include "store/validate.h"

namespace raftkv::fuzz {
namespace {

// Whatever a change says, it must leave a state that can be read again at the next start. Otherwise
// one command would end all members for good.
void ApplyTwice(const rights::Change& change) {
  rights::Change root;
  root.mutable_user_add()->set_name("root");
  rights::Change role;
  role.mutable_user_grant_role()->set_user("root");
  role.mutable_user_grant_role()->set_role("root");
  store::AuthState state;
  std::vector<store::AuthState::RecordChange> records;
  for (const rights::Change& each : {root, role, change, change}) {
    const uint64_t revision = state.revision();
    const size_t before = records.size();
    const bool changed = state.Apply(each, &records).ok();
    Require(changed || (state.revision() == revision && records.size() == before),
            "a change that was refused changed something");
  }
  std::map<std::string, std::string> disk;
  for (const auto& [key, record] : records) {
    if (record) {
      disk[key] = *record;
    } else {
      disk.erase(key);
    }
  }
  store::AuthState again;
  for (const auto& [key, record] : disk) {
    Require(again.Load(key, record).ok(), "a change wrote a record that can't be read");
  }
  Require(again.Finish().ok() && again.revision() == state.revision() &&
              again.enabled() == state.enabled(),
          "users and roles changed when they were read again");
}

}  // namespace

FUZZ_TARGET(command) {
  (void)store::CommandRequestId(input);
  const Status valid = store::ValidateCommand(input);
  StatusOr<store::Command> command = store::DecodeCommand(input);
  Require(command.ok() || !valid.ok(), "what can't be decoded is valid");
  if (!command.ok()) return;
  const std::string again = store::EncodeCommand(*command);
  const StatusOr<store::Command> copy = store::DecodeCommand(again);
  Require(copy.ok() && copy->type == command->type && copy->request_id == command->request_id &&
              copy->time_ms == command->time_ms && copy->session == command->session &&
              copy->caller == command->caller && copy->body == command->body &&
              copy->ends_leases_whole == command->ends_leases_whole &&
              copy->quotas == command->quotas,
          "a command changed when it was encoded");
  if (command->type != store::CommandType::kAuth || !valid.ok()) return;
  rights::Change change;
  Require(change.ParseFromString(std::string(command->body)), "a valid change can't be parsed");
  ApplyTwice(change);
}

}  // namespace raftkv::fuzz
