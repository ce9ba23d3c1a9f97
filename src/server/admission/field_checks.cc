#include "server/admission/field_checks.h"

#include <algorithm>
#include <string>

namespace raftkv::server {
namespace {

Status UnknownEnumNumber(const std::string& field, int number) {
  return InvalidArgument("raftkv: " + field + " can't be " + std::to_string(number) +
                         ": its enum has no such value");
}

// A compare reads only the operand that its target names, and takes a missing one for zero.
bool IgnoresOperand(const etcdserverpb::Compare& compare) {
  using etcdserverpb::Compare;
  const Compare::CompareTarget target = compare.target();
  // A version, create revision or mod revision of 0 all say the same: that the key does not exist.
  const bool targets_counter = target != Compare::VALUE && target != Compare::LEASE;
  const auto ignores_counter = [&](Compare::CompareTarget own_target, int64_t operand) {
    return target != own_target && !(targets_counter && operand == 0);
  };
  switch (compare.target_union_case()) {
    case Compare::kVersion:
      return ignores_counter(Compare::VERSION, compare.version());
    case Compare::kCreateRevision:
      return ignores_counter(Compare::CREATE, compare.create_revision());
    case Compare::kModRevision:
      return ignores_counter(Compare::MOD, compare.mod_revision());
    case Compare::kValue:
      return target != Compare::VALUE;
    case Compare::kLease:
      return target != Compare::LEASE;
    case Compare::TARGET_UNION_NOT_SET:
      break;
  }
  return false;
}

Status CheckCompareFields(const etcdserverpb::Compare& compare) {
  using etcdserverpb::Compare;
  if (!Compare::CompareResult_IsValid(compare.result())) {
    return UnknownEnumNumber("compare.result", compare.result());
  }
  if (!Compare::CompareTarget_IsValid(compare.target())) {
    return UnknownEnumNumber("compare.target", compare.target());
  }
  if (!IgnoresOperand(compare)) return Status::Ok();
  const std::string operand(
      Compare::descriptor()->FindFieldByNumber(compare.target_union_case())->name());
  return InvalidArgument("raftkv: compare." + operand + " is set, but compare.target is " +
                         Compare::CompareTarget_Name(compare.target()) +
                         "; set the target that goes with it");
}

template <typename Request>
Status CheckPasswordFields(const Request& request) {
  if (request.password().empty() || request.hashedpassword().empty()) return Status::Ok();
  return InvalidArgument("raftkv: give either password or hashedPassword, not both");
}

}  // namespace

Status CheckFields(const etcdserverpb::TxnRequest& request) {
  for (const etcdserverpb::Compare& compare : request.compare()) {
    RAFTKV_RETURN_IF_ERROR(CheckCompareFields(compare));
  }
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_txn()) RAFTKV_RETURN_IF_ERROR(CheckFields(op.request_txn()));
    }
  }
  return Status::Ok();
}

Status CheckFields(const etcdserverpb::WatchCreateRequest& request) {
  for (const int filter : request.filters()) {
    if (!etcdserverpb::WatchCreateRequest::FilterType_IsValid(filter)) {
      return UnknownEnumNumber("filters", filter);
    }
  }
  return Status::Ok();
}

Status CheckFields(const etcdserverpb::AuthUserAddRequest& request) {
  const bool has_password = !request.password().empty() || !request.hashedpassword().empty();
  if (request.options().no_password() && has_password) {
    return InvalidArgument("raftkv: with options.no_password, give no password or hashedPassword");
  }
  return CheckPasswordFields(request);
}

Status CheckFields(const etcdserverpb::AuthUserChangePasswordRequest& request) {
  return CheckPasswordFields(request);
}

Status CheckFields(const etcdserverpb::AlarmRequest& request,
                   const std::vector<etcdserverpb::AlarmMember>& raised) {
  if (!etcdserverpb::AlarmRequest::AlarmAction_IsValid(request.action())) {
    return UnknownEnumNumber("action", request.action());
  }
  if (etcdserverpb::AlarmType_IsValid(request.alarm())) return Status::Ok();
  const bool ends_stored_alarm =
      request.action() == etcdserverpb::AlarmRequest::DEACTIVATE &&
      std::ranges::any_of(raised, [&](const auto& alarm) { return AsksForAlarm(request, alarm); });
  return ends_stored_alarm ? Status::Ok() : UnknownEnumNumber("alarm", request.alarm());
}

Status CheckFields(const raftkvpb::TimesRequest& request) {
  // Each takes a seek on a thread that small reads share.
  constexpr int kRevisionsMax = 1000;
  if (request.revisions_size() <= kRevisionsMax) return Status::Ok();
  return InvalidArgument("raftkv: ask for the times of at most " + std::to_string(kRevisionsMax) +
                         " revisions at once");
}

bool AsksForAlarm(const etcdserverpb::AlarmRequest& request,
                  const etcdserverpb::AlarmMember& alarm) {
  if (request.alarm() != etcdserverpb::NONE && request.alarm() != alarm.alarm()) return false;
  return request.memberid() == 0 || alarm.memberid() == 0 || request.memberid() == alarm.memberid();
}

}  // namespace raftkv::server
