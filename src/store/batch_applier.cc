#include "store/batch_applier.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/check.h"
#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "common/membership_codec.h"
#include "common/mutation.h"
#include "store/quotas/growth.h"
#include "store/records/alarm.h"
#include "store/records/member.h"
#include "store/records/mvcc.h"
#include "store/records/put_body.h"
#include "store/records/rules.h"
#include "store/records/session.h"
#include "store/records/session_limits.h"
#include "store/records/shared_calendar.h"
#include "store/tables/session_answer.h"
#include "store/validate.h"

namespace raftkv::store {
namespace {

// A parsed response takes up to about this many times the size of its encoding.
constexpr size_t kParsedPerByte = 20;

std::string Name(const Entry& entry) {
  return "entry " + std::to_string(entry.index.value()) + " of term " +
         std::to_string(entry.term.value());
}

// Replaces the answer to a repeated write by an error that says only at which revision it was
// applied. The answer may contain keys that the sender may not read: the write may be from before
// authentication was turned on, or a member that missed that may have sent the repetition.
void Withhold(ApplyResult* result) {
  const int64_t revision = std::visit(
      [](const auto& response) -> int64_t {
        if constexpr (requires { response.header(); }) {
          return response.header().revision();
        } else {
          return 0;
        }
      },
      result->response);
  if (revision == 0) return;
  result->response = {};
  result->status = ErrSessionAnswerWithheld(revision);
}

// Keeps the response only if the request succeeded.
void SetStatus(Status status, ApplyResult* result) {
  RAFTKV_CHECK(status.code() != Code::kCorruption && status.code() != Code::kIoError,
               "reading applied state: " + status.message());
  if (!status.ok()) result->response.emplace<std::monostate>();
  result->status = std::move(status);
}

}  // namespace

BatchApplier::BatchApplier(Engine* engine, SessionTable* sessions, LeaseTable* leases,
                           ClusterState* cluster, LiveIndex* live, const AppliedRecord& before,
                           std::shared_ptr<const AuthState> auth, rocksdb::WriteBatch* batch,
                           SlicedBatch* slices, std::vector<Change>* changes, PrefixCounts* counts,
                           QuotaApplier::Counter counter)
    : sessions_(sessions),
      leases_(leases),
      cluster_(cluster),
      applied_(before),
      bytes_max_(slices->limits().batch_bytes),
      writer_(engine->db(), engine->kv(), live, leases, before.revision, batch, slices, changes),
      lease_applier_(leases, &writer_, &applied_),
      rights_applier_(std::move(auth), leases, &applied_),
      copy_applier_(engine->db(), &writer_, &lease_applier_, &applied_, &cluster->copy),
      quota_applier_(counts, std::move(counter), &writer_) {}

void BatchApplier::Apply(const Entry& entry, bool awaited, ApplyResult* result) {
  RAFTKV_CHECK(entry.index == applied_.position.index + 1,
               Name(entry) + " does not follow the applied index " +
                   std::to_string(applied_.position.index.value()));
  RAFTKV_CHECK(entry.term >= applied_.position.term, Name(entry) + " is of an older term");
  const int64_t revision_before = writer_.begin_revision();
  if (entry.term != applied_.position.term) {
    term_start_ = {entry.term, applied_.position.index, revision_before};
  }
  applied_.position = entry.position();
  if (entry.kind == EntryKind::kCommand) {
    StatusOr<Command> command = DecodeCommand(entry.bytes());
    RAFTKV_CHECK(command.ok(), Name(entry) + ": " + command.status().ToString());
    ApplyCommand(*command, awaited, result);
    TimeRevisions(*command, revision_before);
  } else if (entry.kind == EntryKind::kConfig) {
    Configure(entry);
  }
}

void BatchApplier::TimeRevisions(const Command& command, int64_t revision_before) {
  const int64_t revision = writer_.begin_revision();
  // Copied revisions were made in another cluster, at times that it does not tell.
  if (revision == revision_before || command.type == CommandType::kCopy) return;
  const int64_t first =
      command.type == CommandType::kRaiseRevision ? revision : revision_before + 1;
  if (first != timed_.last + 1 || applied_.time_ms != timed_.clock_ms) {
    StoreTimes();
    timed_ = {first, revision, applied_.time_ms};
  }
  timed_.last = revision;
}

void BatchApplier::StoreTimes() {
  if (timed_.clock_ms != 0) Put(TimesKey(timed_.last), EncodeTimesRecord(timed_));
}

void BatchApplier::ApplyCommand(const Command& command, bool awaited, ApplyResult* result) {
  applied_.time_ms = std::max(applied_.time_ms, command.time_ms);
  if (!command.session.present()) {
    Execute(command, awaited, result);
    return;
  }
  const std::string user = command.caller ? command.caller->user : "";
  SessionTable::Verdict verdict = sessions_->Admit(command.session, user, applied_.session_limits,
                                                   applied_.time_ms, &applied_.sessions);
  if (!verdict.refused.ok()) {
    result->status = std::move(verdict.refused);
  } else if (verdict.answer) {
    *result = FromSessionRecord(*verdict.answer);
    answer_bytes_ += kParsedPerByte * verdict.answer->answer.size();
    if (rights_applier_.enabled() && verdict.answer->user != user) Withhold(result);
  } else {
    // Wanted by the session, on every member.
    Execute(command, /*answer_wanted=*/true, result);
    // A refused write is not recorded: it may come again after a login, or when there is room.
    if (IsRefusedByRights(result->status) || result->status.reason() == Reason::kQuotaExceeded)
      return;
    SessionRecord record = ToSessionRecord(*result);
    if (!awaited && record.kind == AnswerKind::kTooLarge) result->response = {};
    sessions_->Store(command.session, user, applied_.time_ms, std::move(record),
                     &applied_.sessions);
  }
}

template <typename Request>
const Request& BatchApplier::Parse(const Command& command) {
  auto* request = Request::default_instance().New(&arena_);
  RAFTKV_CHECK(request->ParseFromArray(command.body.data(), static_cast<int>(command.body.size())),
               "a " + std::string(CommandTypeName(command.type)) + " command can't be parsed");
  parsed_bytes_ = arena_.SpaceAllocated();
  return *request;
}

template <typename Request>
const Request* BatchApplier::ParseAllowed(const Command& command, ApplyResult* result) {
  const Request& request = Parse<Request>(command);
  Status status = rights_applier_.Check(command, request);
  if (status.ok()) return &request;
  result->status = std::move(status);
  return nullptr;
}

bool BatchApplier::FitsQuotas(const Command& command, const auto& write, ApplyResult* result) {
  SetStatus(
      quota_applier_.Check(command.quotas, *cluster_->rules, applied_.compact_revision, write),
      result);
  return result->status.ok();
}

template <typename Request, typename Response>
void BatchApplier::Write(const Command& command, bool answer_wanted,
                         Status (Transaction::*write)(const Request&, Response*),
                         ApplyResult* result) {
  const auto* request = ParseAllowed<Request>(command, result);
  if (request == nullptr) return;
  if constexpr (std::is_same_v<Request, etcdserverpb::TxnRequest>) {
    if (!FitsQuotas(command, *request, result)) return;
  }
  const auto run = [&](Transaction& transaction, Response* response) {
    return (transaction.*write)(*request, response);
  };
  Transact<Response>(answer_wanted, run, result);
}

void BatchApplier::ExecutePut(const Command& command, bool answer_wanted, ApplyResult* result) {
  auto* request = etcdserverpb::PutRequest::default_instance().New(&arena_);
  const std::optional<std::string_view> value = ParsePutBody(command.body, request);
  RAFTKV_CHECK(value.has_value(), "a put command can't be parsed");
  result->status = rights_applier_.Check(command, *request);
  if (!result->status.ok() || !FitsQuotas(command, PutSize(*request, value->size()), result))
    return;
  const auto run = [&](Transaction& transaction, etcdserverpb::PutResponse* response) {
    return transaction.Put(*request, *value, response);
  };
  Transact<etcdserverpb::PutResponse>(answer_wanted, run, result);
}

template <typename Response, typename Function>
void BatchApplier::Transact(bool answer_wanted, const Function& write, ApplyResult* result) {
  Transaction transaction(&writer_, applied_.compact_revision, AnswerRoom::ForWrite(answer_wanted));
  auto* response = &result->response.emplace<Response>();
  SetStatus(write(transaction, response), result);
  if (transaction.room().given_up()) {
    result->given_up_at = response->header().revision();
    result->status = ErrAnswerTooLarge(result->given_up_at);
    result->response = {};
  } else {
    answer_bytes_ += transaction.room().used();
  }
}

template <typename Request, typename Response, typename Function>
void BatchApplier::CarryOut(const Command& command, ApplyResult* result, const Function& change) {
  const auto* request = ParseAllowed<Request>(command, result);
  if (request == nullptr) return;
  auto* response = &result->response.emplace<Response>();
  Status status = change(*request, response);
  response->mutable_header()->set_revision(writer_.begin_revision());
  SetStatus(std::move(status), result);
}

bool BatchApplier::WouldSpoilCopy(const Command& command) {
  switch (command.type) {
    case CommandType::kPut:
    case CommandType::kDeleteRange:
    case CommandType::kLeaseGrant:
    case CommandType::kLeaseRevoke:
      return true;
    case CommandType::kTxn:
      return !IsReadOnly(Parse<etcdserverpb::TxnRequest>(command));
    case CommandType::kRaiseRevision:
      // A recovered cluster serves nothing until its own raise is applied.
      return Parse<raftkvpb::RaiseCommand>(command).restored_at() == 0;
    default:
      return false;
  }
}

void BatchApplier::Execute(const Command& command, bool answer_wanted, ApplyResult* result) {
  if (copy_applier_.is_read_only() && WouldSpoilCopy(command)) {
    result->status = ErrReadOnlyCopy();
    return;
  }
  switch (command.type) {
    case CommandType::kPut:
      return ExecutePut(command, answer_wanted, result);
    case CommandType::kDeleteRange:
      return Write(command, answer_wanted, &Transaction::DeleteRange, result);
    case CommandType::kTxn:
      return Write(command, answer_wanted, &Transaction::Run, result);
    case CommandType::kCompact:
      return CarryOut<etcdserverpb::CompactionRequest>(
          command, result, [&](const auto& request, auto*) { return Compact(request.revision()); });
    case CommandType::kMemberAttributes:
      return StoreMember(Parse<etcdserverpb::Member>(command));
    case CommandType::kAlarm:
      return CarryOut<etcdserverpb::AlarmRequest, etcdserverpb::AlarmResponse>(
          command, result, [&](const auto& request, auto* response) {
            ChangeAlarms(request, response);
            return Status::Ok();
          });
    case CommandType::kSessionLimits:
      applied_.session_limits = DecodeSessionLimits(command.body).value();
      return;
    case CommandType::kLeaseGrant:
      return CarryOut<etcdserverpb::LeaseGrantRequest, etcdserverpb::LeaseGrantResponse>(
          command, result, [&](const auto& request, auto* response) {
            response->set_id(request.id());
            response->set_ttl(request.ttl());
            return lease_applier_.Grant(request);
          });
    case CommandType::kLeaseRevoke:
      return CarryOut<etcdserverpb::LeaseRevokeRequest, etcdserverpb::LeaseRevokeResponse>(
          command, result, [&](const auto& request, auto*) {
            return lease_applier_.Revoke(request.id(), LeaseEndRoom::Of(command));
          });
    case CommandType::kLeaseExpire:
      return lease_applier_.Expire(DecodeLeaseExpiry(command.body).value(),
                                   LeaseEndRoom::Of(command));
    case CommandType::kLeaseCheckpoint:
      return lease_applier_.Checkpoint(DecodeLeaseCheckpoint(command.body).value());
    case CommandType::kAuth:
      return CarryOut<rights::Change, etcdserverpb::AuthStatusResponse>(
          command, result, [&](const auto& change, auto*) {
            return rights_applier_.Change(change, writer_.kv(), writer_.batch());
          });
    case CommandType::kRaiseRevision:
      return CarryOut<raftkvpb::RaiseCommand>(command, result, [&](const auto& raise, auto*) {
        RaiseRevision(raise);
        return Status::Ok();
      });
    case CommandType::kCopy:
      return CarryOut<raftkvpb::CopyRequest>(
          command, result, [&](const auto& request, auto*) { return copy_applier_.Copy(request); });
    case CommandType::kProtectCopy:
      return CarryOut<raftkvpb::ProtectCopyRequest>(
          command, result,
          [&](const auto& request, auto*) { return copy_applier_.Protect(request.source()); });
    case CommandType::kRule:
      return CarryOut<raftkvpb::RuleChange>(
          command, result, [&](const auto& change, auto*) { return ChangeRule(change); });
  }
}

Status BatchApplier::Compact(int64_t revision) {
  // Like etcd, the first compaction of all may ask for revision 0, which changes nothing.
  const bool nothing_to_do = revision == 0 && applied_.compact_revision == 0;
  if (revision <= applied_.compact_revision && !nothing_to_do) return ErrCompacted();
  if (revision > writer_.begin_revision()) return ErrFutureRevision();
  applied_.compact_revision = revision;
  return Status::Ok();
}

void BatchApplier::RaiseRevision(const raftkvpb::RaiseCommand& raise) {
  if (raise.restored_at() != 0) {
    // This does not ask whether a raise is awaited, so that a member that an older raftkvctl has
    // restored, and that awaits none, follows the others if it was restored to the same revision.
    // If it was not, it takes this raise for a repeated one, skips it, and diverges unnoticed. That
    // happens with a backup of revision 10^12 or more, to which an older raftkvctl adds
    // kRevisionBump and this one adds 1. So all members must be restored with one version.
    const bool is_first = applied_.bumped_to == raise.restored_at();
    RAFTKV_CHECK(is_first || !applied_.awaits_raise,
                 "this member was restored to revision " + std::to_string(applied_.bumped_to) +
                     ", but another one to " + std::to_string(raise.restored_at()) +
                     ", so their data differs; restore all members anew, from the same backup");
    if (!is_first) return;
    applied_.awaits_raise = false;
  }
  if (raise.revision() <= writer_.begin_revision()) return;
  writer_.SkipTo(raise.revision());
  applied_.bumped_to = raise.revision();
  // A watcher that comes with a revision of the former cluster must learn that it has missed
  // something.
  applied_.compact_revision = raise.revision();
}

Status BatchApplier::ChangeRule(const raftkvpb::RuleChange& change) {
  Rules rules = *cluster_->rules;
  RAFTKV_ASSIGN_OR_RETURN(const raftkvpb::Rule rule, rules.Apply(change));
  if (change.remove()) {
    Delete(RuleKey(rule));
  } else {
    Put(RuleKey(rule), EncodeRuleRecord(rule));
  }
  cluster_->rules = std::make_shared<const Rules>(std::move(rules));
  cluster_changed_ = rules_changed_ = true;
  return Status::Ok();
}

void BatchApplier::StoreMember(const etcdserverpb::Member& member) {
  // It may have been published before the removal and be committed after it: nobody would delete
  // the record again.
  if (cluster_->WasRemoved(NodeId(member.id()))) return;
  const std::string key = MemberKey(NodeId(member.id()));
  Put(key, EncodeMemberRecord(key, member.SerializeAsString()));
  cluster_->members[NodeId(member.id())] = member;
  cluster_changed_ = true;
  // The note is no command of its own, so that older versions can pass over it.
  if (const std::optional<ClockNote> note = DecodeClockNote(member.clock_note())) {
    if (auto shared = SharedCalendarOf(member.clock_note()))
      cluster_->calendar = *std::move(shared);
    cluster_->calendar.Add(*note, applied_.time_ms, writer_.begin_revision());
    Put(CalendarKey(), EncodeCalendarRecord(cluster_->calendar));
  }
}

void BatchApplier::Configure(const Entry& entry) {
  StatusOr<Membership> membership = DecodeMembership(entry.bytes());
  RAFTKV_CHECK(membership.ok(), Name(entry) + ": " + membership.status().ToString());
  Put(ConfigKey(), EncodeConfigRecord(*membership));
  for (const NodeId removed : membership->removed) {
    if (cluster_->WasRemoved(removed)) continue;
    Delete(MemberKey(removed));
    cluster_->members.erase(removed);
    // A member that is gone can't lower its alarms itself.
    for (const Alarm& alarm : std::set<Alarm>(cluster_->alarms)) {
      if (alarm.member == removed) Lower(alarm);
    }
  }
  cluster_->configuration = std::move(membership).value();
  cluster_changed_ = true;
}

// As etcd does it: the response lists what was asked for, what is raised (even if it was before),
// or what was lowered. Beyond etcd, whose clients do it themselves, lowering the alarms of member 0
// lowers those of every member, and then of every type where none is given.
void BatchApplier::ChangeAlarms(const etcdserverpb::AlarmRequest& request,
                                etcdserverpb::AlarmResponse* response) {
  const auto answer = [this, response](const Alarm& alarm) {
    answer_bytes_ += sizeof(etcdserverpb::AlarmMember);
    etcdserverpb::AlarmMember* member = response->add_alarms();
    member->set_memberid(alarm.member.value());
    member->set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
  };
  const bool any_type = request.alarm() == etcdserverpb::NONE;
  const int type = request.alarm();
  if (request.action() == etcdserverpb::AlarmRequest::GET) {
    for (const Alarm& alarm : cluster_->alarms) {
      if (any_type || alarm.type == type) answer(alarm);
    }
  } else if (request.action() == etcdserverpb::AlarmRequest::ACTIVATE) {
    if (type < 1 || type > UINT8_MAX || cluster_->WasRemoved(NodeId(request.memberid()))) return;
    const Alarm alarm{NodeId(request.memberid()), static_cast<uint8_t>(type)};
    if (cluster_->alarms.insert(alarm).second) {
      const std::string key = AlarmKey(alarm.member, alarm.type);
      Put(key, EncodeEmptyRecord(key));
      cluster_changed_ = true;
    }
    answer(alarm);
  } else if (request.action() == etcdserverpb::AlarmRequest::DEACTIVATE) {
    const bool any_member = request.memberid() == 0;
    for (const Alarm& alarm : std::set<Alarm>(cluster_->alarms)) {
      if (!any_member && alarm.member != NodeId(request.memberid())) continue;
      if (alarm.type != type && !(any_member && any_type)) continue;
      Lower(alarm);
      answer(alarm);
    }
  }
}

void BatchApplier::Lower(const Alarm& alarm) {
  cluster_->alarms.erase(alarm);
  cluster_changed_ = true;
  Delete(AlarmKey(alarm.member, alarm.type));
}

void BatchApplier::Put(const std::string& key, const std::string& record) {
  const rocksdb::Status status = writer_.batch()->Put(writer_.kv(), key, record);
  RAFTKV_CHECK(status.ok(), status.ToString());
}

void BatchApplier::Delete(const std::string& key) {
  const rocksdb::Status status = writer_.batch()->Delete(writer_.kv(), key);
  RAFTKV_CHECK(status.ok(), status.ToString());
}

void BatchApplier::Finish() {
  applied_.revision = writer_.begin_revision();
  writer_.Finish();
  // The tools apply entries to copies of old states, which they don't migrate.
  if (applied_.layout == ValueLayout::kInline) applied_.layout = ValueLayout::kMixed;
  StoreTimes();
  sessions_->Flush(applied_.position.index, writer_.batch());
  leases_->Flush(applied_.position.index, writer_.batch());
  if (!Mutated(Mutation::kAppliedApart)) Put(AppliedKey(), EncodeAppliedRecord(applied_));
}

}  // namespace raftkv::store
