#include "server/space/growth.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/space/change_tally.h"
#include "server/space/growth_cause.h"
#include "server/space/packing.h"
#include "store/files/rocksdb_status.h"
#include "store/records/calendar_notes.h"
#include "store/records/value_record.h"

namespace raftkv::server {
namespace {

constexpr uint64_t kGrowthPeriodMs = 3'600'000;
// These bound the work for one answer.
constexpr int64_t kGrowthRevisionsMax = 200'000;
constexpr size_t kGrowthChangesMax = 400'000;
constexpr size_t kGrowthSamplesMax = 3000;
constexpr size_t kGrowthValueBytesMax = 16 << 20;
// What the tables need for a change beside its key and value: the version, its entry in the revision
// index, and its stamp. tests/server/space/growth_test.cc compares the estimate with real tables.
constexpr double kBytesPerChange = 32;

// Holds the revisions after `after`, which were made since `since_ms` on the cluster's clock.
struct GrowthPeriod {
  int64_t after = 0;
  uint64_t since_ms = 0;
};

// Holds a part of the change in live bytes, and how much of that may be chance.
struct LiveChange {
  double bytes = 0;
  double variance = 0;

  void Add(const LiveChange& other) {
    bytes += other.bytes;
    variance += other.variance;
  }
  // Keys that come and go, or values whose sizes vary, never balance exactly.
  bool IsTrend() const { return bytes * bytes > 9 * variance; }
};

// Holds what the changes under one prefix add up to.
struct RowGrowth {
  LiveChange live;
  std::vector<std::string> keys;  // of the sampled puts
};

class GrowthMeter {
 public:
  GrowthMeter(store::Engine* engine, const store::KvStore& state, const store::MayGoOn& may_go_on)
      : state_(state),
        may_go_on_(may_go_on),
        db_(engine->db()),
        kv_(engine->kv()),
        // In this order, the snapshot has all versions between the two revisions.
        revision_(state.revision()),
        snapshot_(db_),
        compact_revision_(state.compact_revision()) {
    options_.snapshot = snapshot_.snapshot();
  }

  StatusOr<raftkvpb::GrowthResponse> Run(uint64_t clock_ms) && {
    RAFTKV_ASSIGN_OR_RETURN(times_, state_.ReadTimes());
    response_.mutable_header()->set_revision(revision_);
    RAFTKV_RETURN_IF_ERROR(DescribeHistory(clock_ms));
    RAFTKV_ASSIGN_OR_RETURN(std::optional<GrowthPeriod> period, LongestPeriod(clock_ms));
    while (period) {
      ChangeTally tally;
      RAFTKV_ASSIGN_OR_RETURN(const std::optional<int64_t> gave_up_at, Count(*period, &tally));
      if (!gave_up_at) {
        if (period->since_ms < clock_ms)
          RAFTKV_RETURN_IF_ERROR(AddUp(tally, period->after, clock_ms - period->since_ms));
        break;
      }
      const int64_t last_quarter = revision_ - (revision_ - period->after) / 4;
      RAFTKV_ASSIGN_OR_RETURN(period, PeriodFrom(std::max(*gave_up_at, last_quarter)));
    }
    return std::move(response_);
  }

 private:
  struct Sample {
    std::string key;
    size_t key_bytes = 0;
    std::optional<size_t> value_bytes;     // none for a deletion
    std::optional<size_t> replaced_bytes;  // none for a creation
  };

  Status Pace() {
    ++work_.keys;
    return !may_go_on_ || may_go_on_(work_) ? Status::Ok() : store::ErrReadCancelled();
  }

  // Returns the age of the first revision from `revision` on that has a stamp, or 0.
  StatusOr<int64_t> AgeFrom(int64_t revision, uint64_t clock_ms) {
    RAFTKV_ASSIGN_OR_RETURN(const auto run, times_->FirstStampedFrom(revision));
    return run ? static_cast<int64_t>(clock_ms - std::min(run->clock_ms, clock_ms)) : int64_t{0};
  }

  Status DescribeHistory(uint64_t clock_ms) {
    RAFTKV_ASSIGN_OR_RETURN(const int64_t history_ms, AgeFrom(compact_revision_ + 1, clock_ms));
    response_.set_history_ms(history_ms);
    // kube-apiserver writes this key every five minutes, and then compacts up to its former write.
    constexpr int64_t kKubernetesWithinMs = 20 * 60'000;
    etcdserverpb::RangeRequest request;
    request.set_key("compact_rev_key");
    request.set_keys_only(true);
    RAFTKV_ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse found, state_.Range(request));
    response_.set_kubernetes_compacts(!found.kvs().empty() &&
                                      found.kvs(0).mod_revision() >= compact_revision_ &&
                                      history_ms < kKubernetesWithinMs);
    return Status::Ok();
  }

  StatusOr<std::optional<GrowthPeriod>> LongestPeriod(uint64_t clock_ms) {
    const int64_t oldest =
        std::max({compact_revision_, revision_ - kGrowthRevisionsMax, int64_t{1}});
    const uint64_t since_ms = clock_ms - std::min(clock_ms, kGrowthPeriodMs);
    RAFTKV_ASSIGN_OR_RETURN(const int64_t made, times_->MadeBy(since_ms));
    if (made >= oldest) return std::optional(GrowthPeriod{made, since_ms});
    return PeriodFrom(oldest);
  }

  // Returns the period that begins with the first stamp from `revision` on.
  StatusOr<std::optional<GrowthPeriod>> PeriodFrom(int64_t revision) {
    RAFTKV_ASSIGN_OR_RETURN(const auto run, times_->FirstStampedFrom(revision));
    if (run) return std::optional(GrowthPeriod{run->last, run->clock_ms});
    for (const store::AppliedNote& note : store::NotesOf(state_.calendar())) {
      if (static_cast<int64_t>(note.revision) >= revision_)
        return std::optional(GrowthPeriod{revision_, note.clock_ms});
    }
    return std::optional<GrowthPeriod>();
  }

  // Returns the revision at which the changes became too many, if they did.
  StatusOr<std::optional<int64_t>> Count(const GrowthPeriod& period, ChangeTally* tally) {
    const store::BoundedIterator it(db_, kv_.get(), store::RevisionKey({revision_ + 1, 0}),
                                    snapshot_.snapshot());
    size_t changes = 0;
    for (it->Seek(store::RevisionKey({period.after + 1, 0})); it->Valid(); it->Next()) {
      const std::string_view key = it->key().ToStringView();
      store::Revision revision;
      store::RevisionRecord change;
      RAFTKV_RETURN_IF_ERROR(Pace());
      RAFTKV_RETURN_IF_ERROR(store::DecodeRevisionKey(key, &revision));
      if (++changes > kGrowthChangesMax) return std::optional(revision.main);
      RAFTKV_RETURN_IF_ERROR(store::DecodeRevisionRecord(key, it->value().ToStringView(), &change));
      tally->Add(revision, change);
    }
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(it->status(), "kv: read the revision index"));
    return std::optional<int64_t>();
  }

  Status Get(const std::string& key, std::string* record) {
    RAFTKV_RETURN_IF_ERROR(Pace());
    return store::FromRocksDb(db_->Get(options_, kv_.get(), key, record), "kv: read the history");
  }

  // Returns the size of a version's value. Reads a large one only for `packing`, which may be null.
  StatusOr<size_t> ValueBytes(std::string_view key, store::Revision revision, Packing* packing) {
    const std::string data_key = store::DataKey(key, revision);
    std::string bytes;
    store::DataRecord record;
    size_t apart_bytes = 0;
    RAFTKV_RETURN_IF_ERROR(Get(data_key, &bytes));
    RAFTKV_RETURN_IF_ERROR(store::DecodeVersionOrStub(data_key, bytes, &record, &apart_bytes));
    const size_t size = record.value.size() + apart_bytes;
    if (packing == nullptr || work_.bytes > kGrowthValueBytesMax || !packing->Wants(size))
      return size;
    if (apart_bytes != 0) {
      RAFTKV_RETURN_IF_ERROR(Get(store::ValueKeyOf(data_key), &bytes));
      RAFTKV_ASSIGN_OR_RETURN(record.value, store::DecodeApartValue(data_key, bytes, apart_bytes));
    }
    work_.bytes += size;
    packing->Add(record.value);
    return size;
  }

  StatusOr<Sample> ReadSample(store::Revision revision, Packing* packing) {
    const std::string key = store::RevisionKey(revision);
    std::string bytes;
    store::RevisionRecord change;
    RAFTKV_RETURN_IF_ERROR(Get(key, &bytes));
    RAFTKV_RETURN_IF_ERROR(store::DecodeRevisionRecord(key, bytes, &change));
    Sample sample{std::string(change.user_key.substr(0, ChangeTally::kKeyBytesMax)),
                  change.user_key.size(), std::nullopt, std::nullopt};
    if (!change.tombstone) {
      RAFTKV_ASSIGN_OR_RETURN(sample.value_bytes, ValueBytes(change.user_key, revision, packing));
    }
    if (!change.previous.none()) {
      // A value that a put replaces may be a sample too, and would then seem to compress well.
      RAFTKV_ASSIGN_OR_RETURN(sample.replaced_bytes,
                              ValueBytes(change.user_key, change.previous, /*packing=*/nullptr));
    }
    return sample;
  }

  // Adds what the changes of one kind write to `written_`, and returns what they do to the live bytes.
  LiveChange AddKind(uint64_t changes, const std::vector<Sample>& samples, const Packing& packing) {
    if (samples.empty()) return {};
    const auto count = static_cast<double>(changes);
    const auto taken = static_cast<double>(samples.size());
    double sum = 0;
    double squares = 0;
    for (const Sample& sample : samples) {
      // Keys are stored twice, but compress well.
      const double frame = kBytesPerChange + static_cast<double>(sample.key_bytes) / 2;
      const auto stored = [&](const std::optional<size_t>& bytes) {
        return bytes ? frame + packing.StoredBytes(*bytes) : 0;
      };
      const double written = std::max(stored(sample.value_bytes), frame) * count / taken;
      written_ += written;
      causes_.Add(sample.key, written);
      const double live = stored(sample.value_bytes) - stored(sample.replaced_bytes);
      sum += live;
      squares += live * live;
    }
    const double mean = sum / taken;
    const double spread = std::max(squares / taken - mean * mean, 0.0);
    // Chance lies in which changes fall into the period, and in which of them were sampled.
    return {count * mean, count * squares / taken + count * (count - taken) * spread / taken};
  }

  StatusOr<RowGrowth> AddRow(const ChangeTally::Row& row, size_t samples_max) {
    RowGrowth growth;
    Packing packing;
    std::vector<std::vector<Sample>> samples;
    for (const ChangeTally::Count& count : row) {
      std::vector<Sample>& read = samples.emplace_back();
      while (read.size() < std::min(count.samples.size(), samples_max)) {
        RAFTKV_ASSIGN_OR_RETURN(Sample sample, ReadSample(count.samples[read.size()], &packing));
        if (sample.value_bytes) growth.keys.push_back(sample.key);
        read.push_back(std::move(sample));
      }
    }
    packing.Finish();
    for (size_t kind = 0; kind < row.size(); ++kind)
      growth.live.Add(AddKind(row[kind].changes, samples[kind], packing));
    return growth;
  }

  Status AddUp(const ChangeTally& tally, int64_t after, uint64_t period_ms) {
    std::vector<RowGrowth> rows;
    // Many slight changes may add up to a trend. Only similar ones are pooled, or one busy prefix
    // would drown them.
    std::map<int, LiveChange> pools;
    const auto pool_of = [&pools](const LiveChange& change) -> LiveChange& {
      return pools[std::ilogb(change.variance + 1) / 6];
    };
    for (const auto& [prefix, row] : tally.rows()) {
      RAFTKV_ASSIGN_OR_RETURN(RowGrowth growth,
                              AddRow(row, kGrowthSamplesMax / row.size() / tally.rows().size()));
      if (!growth.live.IsTrend()) pool_of(growth.live).Add(growth.live);
      rows.push_back(std::move(growth));
    }
    double live = 0;
    GrowthCauses live_causes;
    for (const RowGrowth& row : rows) {
      if (!row.live.IsTrend() && !pool_of(row.live).IsTrend()) continue;
      live += row.live.bytes;
      for (const std::string& key : row.keys)
        live_causes.Add(key, std::max(row.live.bytes, 0.0) / static_cast<double>(row.keys.size()));
    }
    const double seconds = static_cast<double>(period_ms) / 1000;
    response_.set_period_ms(static_cast<int64_t>(period_ms));
    response_.set_revisions_per_second(
        static_cast<double>(std::max<int64_t>(revision_ - after, 0)) / seconds);
    response_.set_bytes_per_second(written_ / seconds);
    response_.set_live_bytes_per_second(std::clamp(live, 0.0, written_) / seconds);
    *response_.mutable_cause() = causes_.Largest();
    *response_.mutable_live_cause() = live_causes.Largest();
    return Status::Ok();
  }

  const store::KvStore& state_;
  const store::MayGoOn& may_go_on_;
  rocksdb::DB* const db_;
  const store::FamilyHandle kv_;
  const int64_t revision_;
  rocksdb::ManagedSnapshot snapshot_;
  const int64_t compact_revision_;
  rocksdb::ReadOptions options_;
  std::unique_ptr<store::RevisionTimes> times_;
  store::ScanWork work_;

  double written_ = 0;
  GrowthCauses causes_;
  raftkvpb::GrowthResponse response_;
};

}  // namespace

StatusOr<raftkvpb::GrowthResponse> MeasureGrowth(store::Engine* engine, const store::KvStore& state,
                                                 uint64_t clock_ms,
                                                 const store::MayGoOn& may_go_on) {
  return GrowthMeter(engine, state, may_go_on).Run(clock_ms);
}

}  // namespace raftkv::server
