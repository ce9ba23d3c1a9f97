#include "server/node/housekeeping.h"

#include <map>
#include <optional>

#include "backup/place/s3_location.h"
#include "common/utf8.h"
#include "server/api/quotas/quota_metrics.h"
#include "server/config/shared_settings.h"
#include "server/metrics/part_metrics.h"

namespace raftkv::server {

Housekeeping::Housekeeping(const ServerOptions& options, Member* member, NodeApi* api,
                           Tokens* tokens, const Dialer& peers, backup::Place* backup_place,
                           start::RollbackGuard* rollbacks, Metrics* metrics)
    : options_(options),
      shared_settings_(
          SharedSettings(options, backup_place == nullptr ? "" : backup_place->key_id())),
      identity_(member->identity()),
      member_(member),
      api_(api),
      backups_(member->engine(), identity_.data_dir, member->memory()),
      token_use_sync_(OptionsForTokenUses(peers), tokens),
      memory_(options, member->memory(), member->engine(), member->state(), tokens),
      executor_(&member->background(), &member->readers()),
      jobs_(options, member, &executor_, SetupForJobs(backup_place, rollbacks, metrics)) {
  if (ContinuousBackup* const continuous = jobs_.continuous_backup()) {
    api->cluster().SetAskForCopy([continuous](const raftkvpb::BackUpRequest& request) {
      return request.takes_over() ? continuous->AskToTakeOver(request.id())
                                  : continuous->AskForCopy(request.id());
    });
  }
  api->cluster().SetFinalize([this] { return jobs_.record().Finalize(); });
  metrics->Add([this](Scrape* out) {
    out->SetGauge("raftkv_upgrade_held", "1 while this member waits for raftkvctl upgrade finalize",
                  jobs_.record().holds_upgrade() ? 1 : 0);
    out->SetGauge("raftkv_supported_feature_level", "The feature level of this member's version",
                  store::kFeatureLevel);
    AddMetrics(out, &api_->quotas(), member_->state());
    AddMetrics(out, &jobs_);
    if (jobs_.continuous_backup() != nullptr)
      AddMetrics(out, jobs_.continuous_backup(), options_.backup);
  });
  metrics->AddFromDisk(
      [this](Scrape* out) { AddSizeMetrics(out, member_->engine(), &jobs_.space()); });
}

MemberJobs::Setup Housekeeping::SetupForJobs(backup::Place* backup_place,
                                             start::RollbackGuard* rollbacks, Metrics* metrics) {
  MemberJobs::Setup setup{backup_place, member_->memory()->ForBuffer(backup::kChangesFileBytes)};
  setup.rollbacks = rollbacks;
  setup.real_directory = member_->identity().data_dir;
  std::map<UpkeepTask, prometheus::Histogram*> durations;
  for (const UpkeepTask task : {UpkeepTask::kFlush, UpkeepTask::kFlushLog, UpkeepTask::kSpace}) {
    durations[task] = UpkeepDurations(metrics, task);
  }
  setup.on_timed = [durations](UpkeepTask task, double seconds) {
    durations.at(task)->Observe(seconds);
  };
  setup.other_short_jobs = [this](Executor::Time now) {
    memory_.Step(now);
    compactions_.Step(now, member_->state()->compact_revision());
    member_->lanes().EndAbandonedScans();
    member_->lanes().FreeUnusedBuffers();
    api_->quotas().Step();
    RemoveBrokenBackups(now);
    api_->activity().Step(executor_.Now());
    if (now >= next_refusals_) {
      next_refusals_ = now + std::chrono::seconds(1);
      api_->refusal_log().Step(NowMs());
    }
  };
  return setup;
}

void Housekeeping::Start() {
  jobs_.Start();
  if (!options_.auth.jwt) token_use_sync_.Start();
}

void Housekeeping::FinishBackup() {
  if (jobs_.continuous_backup() != nullptr) jobs_.continuous_backup()->Finish();
}

void Housekeeping::Stop() {
  jobs_.StopShortJobs();
  memory_.Stop();  // may wait for a flush, which needs the merges
  jobs_.Stop();
}

void Housekeeping::AddToReport(raftkvpb::ReportResponse* report) const {
  report->set_history(EncodeClusterHistory(identity_.history->Get()));
  for (const auto& [flag, value] : shared_settings_)
    (*report->mutable_settings())[flag] = AsProtoText(value);
  api_->refusal_log().Step(NowMs());
  api_->refusal_log().AddToReport(report);
  report->set_quota_backend_bytes(std::max<int64_t>(options_.quota_backend_bytes, 0));
  const AutoCompaction& keep = options_.auto_compaction;
  raftkvpb::Compaction* const compaction = report->mutable_compaction();
  compaction->set_kept_ms(static_cast<int64_t>(keep.period_ms));
  compaction->set_kept_revisions(static_cast<int64_t>(keep.revisions));
  if (keep.period_ms != 0 || keep.revisions != 0)
    compaction->set_interval_ms(AutoCompactor::IntervalFor(keep).count());
  compaction->set_seen_interval_ms(compactions_.Interval(executor_.Now()).count());
  if (const auto location = backup::S3LocationOf(options_.backup.to)) {
    raftkvpb::BackupBucket* const s3 = report->mutable_backup_s3();
    s3->set_bucket(location->bucket);
    s3->set_endpoint(AsProtoText(location->endpoint));
    s3->set_region(location->region);
    s3->set_address_style(location->address_style);
  }
  if (jobs_.continuous_backup() == nullptr) return;
  report->set_backup_place(AsProtoText(options_.backup.to.place));
  const BackupStats stats = jobs_.continuous_backup()->stats();
  report->set_backup_error(AsProtoText(stats.error));
  for (const BackupTrouble& trouble : stats.troubles) {
    raftkvpb::BackupTrouble* const added = report->add_backup_troubles();
    added->set_fact(AsProtoText(trouble.fact));
    added->set_advice(trouble.advice);
    added->set_is_problem(trouble.is_problem);
  }
  for (const backup::ForeignSeries& series : stats.foreign) {
    raftkvpb::ForeignSeries* const added = report->add_foreign_series();
    added->set_name(series.name);
    added->set_description(AsProtoText(series.description));
    added->set_flag(series.flag);
    added->set_is_of_copy(series.is_of_copy && !series.has_same_owner);
    added->set_may_be_lost_data(series.may_be_lost_data);
  }
}

// A backup keeps old files from being deleted, so none is kept while the disk is nearly full.
void Housekeeping::RemoveBrokenBackups(Executor::Time now) {
  const auto time =
      jobs_.space().level() == DiskSpace::kPlenty ? now - BackupTransfers::kKeepTime : now;
  if (!backups_.HasBrokenBefore(time)) return;
  member_->background().Post([this, time] { backups_.RemoveBrokenBefore(time); });
}

TokenUseSync::Options Housekeeping::OptionsForTokenUses(const Dialer& peers) {
  TokenUseSync::Options options{identity_.data_dir,
                                options_.auth.token_ttl,
                                {identity_.cluster_id, identity_.history},
                                identity_.id,
                                peers};
  options.auth_is_on = [this] { return member_->state()->auth()->enabled(); };
  options.other_members = [this] {
    std::map<NodeId, Url> others;
    for (const NodeId id : api_->cluster().AppliedConfiguration().All()) {
      const std::optional<Url> url = member_->transport().AddressOf(id);
      if (id != identity_.id && url) others.emplace(id, *url);
    }
    return others;
  };
  return options;
}

}  // namespace raftkv::server
