// Applies a run of log entries to one RocksDB batch.
#pragma once

#include <google/protobuf/arena.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "common/types.h"
#include "revisions.pb.h"
#include "store/copy_applier.h"
#include "store/engine/engine.h"
#include "store/lease_applier.h"
#include "store/mvcc/batch_writer.h"
#include "store/mvcc/txn.h"
#include "store/quotas/quota_applier.h"
#include "store/records/applied_record.h"
#include "store/records/apply_result.h"
#include "store/records/command.h"
#include "store/records/times.h"
#include "store/rights_applier.h"
#include "store/tables/cluster_state.h"
#include "store/tables/lease_table.h"
#include "store/tables/session_table.h"

namespace raftkvpb {
class RuleChange;
}  // namespace raftkvpb

namespace raftkv::store {

// The apply thread owns this object, which lives for one batch. It does not validate requests,
// because the node that proposed an entry has done that, and because rules that may differ between
// versions of this program must not decide what replicas hold.
class BatchApplier {
 public:
  // Starts a batch. `before` and `auth` are the state before the batch. `cluster` and `live` are
  // kept up to date. `batch` must be empty, and receives the changes. `slices` and `changes`
  // are as for BatchWriter, and the last two as for QuotaApplier.
  BatchApplier(Engine* engine, SessionTable* sessions, LeaseTable* leases, ClusterState* cluster,
               LiveIndex* live, const AppliedRecord& before, std::shared_ptr<const AuthState> auth,
               rocksdb::WriteBatch* batch, SlicedBatch* slices, std::vector<Change>* changes,
               PrefixCounts* counts, QuotaApplier::Counter counter);

  // Applies one entry. Aborts if it does not follow the last one or can't be decoded. `awaited`
  // says whether somebody waits for the answer. If nobody does, `result` may lack the parts that
  // need extra reads. The entry must outlive this object, which refers to the entry's value.
  void Apply(const Entry& entry, bool awaited, ApplyResult* result);

  // Returns whether the next entry should go into another batch, because much memory is in use: by
  // the changes until this batch is written, or by the answers until they are delivered. A batch also
  // ends with a change of the rules, because it sums up its changes under the quotas that it began with.
  bool full() {
    const size_t changes = writer_.overlay_bytes() + writer_.batch()->GetDataSize();
    return writer_.is_sliced() || rules_changed_ ||
           changes + parsed_bytes_ + answer_bytes_ >= bytes_max_;
  }

  // Adds what remains to the batch, including the applied record. Call this once, last.
  void Finish();

  const AppliedRecord& applied() const { return applied_; }
  BatchWriter& writer() { return writer_; }
  const QuotaApplier& quotas() const { return quota_applier_; }
  // Returns whether the batch changed anything in the ClusterState.
  bool cluster_changed() const { return cluster_changed_; }
  // Returns the start of the last term that began in this batch, if one did.
  const std::optional<TermStart>& term_start() const { return term_start_; }
  // Works like CopyApplier::has_gaps.
  bool has_gaps() const { return copy_applier_.has_gaps(); }
  // Returns what happened to leases, in order.
  std::vector<LeaseEvent>& lease_events() { return lease_applier_.events(); }
  // Returns the users and roles after the batch, or null if it did not change them. Call it once.
  std::shared_ptr<const AuthState> ChangedAuth() { return rights_applier_.Changed(); }

 private:
  void ApplyCommand(const Command& command, bool awaited, ApplyResult* result);
  // Returns whether a read-only copy must refuse the command.
  bool WouldSpoilCopy(const Command& command);
  void Execute(const Command& command, bool answer_wanted, ApplyResult* result);
  template <typename Request, typename Response>
  void Write(const Command& command, bool answer_wanted,
             Status (Transaction::*write)(const Request&, Response*), ApplyResult* result);
  // Returns whether the write fits its quotas. If not, puts the error into `result`.
  bool FitsQuotas(const Command& command, const auto& write, ApplyResult* result);
  void ExecutePut(const Command& command, bool answer_wanted, ApplyResult* result);
  // Calls `write` with a Transaction and the response to fill in.
  template <typename Response, typename Function>
  void Transact(bool answer_wanted, const Function& write, ApplyResult* result);
  // Carries out a command that needs no Transaction. Calls `change` with the request and the response
  // to fill in, and then sets the revision in the header. The default response has only a header.
  template <typename Request, typename Response = etcdserverpb::CompactionResponse,
            typename Function>
  void CarryOut(const Command& command, ApplyResult* result, const Function& change);
  template <typename Request>
  const Request& Parse(const Command& command);
  // Returns the request in the command. If its user may not make it, returns null and puts the
  // error into `result`.
  template <typename Request>
  const Request* ParseAllowed(const Command& command, ApplyResult* result);
  Status Compact(int64_t revision);
  void RaiseRevision(const raftkvpb::RaiseCommand& raise);
  Status ChangeRule(const raftkvpb::RuleChange& change);
  void StoreMember(const etcdserverpb::Member& member);
  void TimeRevisions(const Command& command, int64_t revision_before);
  void StoreTimes();
  void Configure(const Entry& entry);
  void ChangeAlarms(const etcdserverpb::AlarmRequest& request,
                    etcdserverpb::AlarmResponse* response);
  void Lower(const Alarm& alarm);
  void Put(const std::string& key, const std::string& record);
  void Delete(const std::string& key);

  SessionTable* sessions_;
  LeaseTable* leases_;
  ClusterState* cluster_;
  AppliedRecord applied_;
  bool cluster_changed_ = false;
  bool rules_changed_ = false;
  std::optional<TermStart> term_start_;
  TimedRevisions timed_;  // the last revisions, whose record is not in the batch yet
  const size_t bytes_max_;
  size_t parsed_bytes_ = 0;  // in the arena, when a request other than a put was last parsed
  size_t answer_bytes_ = 0;
  google::protobuf::Arena arena_;  // requests: the writer's overlay points into them
  BatchWriter writer_;
  LeaseApplier lease_applier_;
  RightsApplier rights_applier_;
  CopyApplier copy_applier_;
  QuotaApplier quota_applier_;
};

}  // namespace raftkv::store
