#include "tools/salvage/settle.h"

#include <algorithm>
#include <string>
#include <string_view>

#include <fmt/core.h>

#include "common/formats/base64.h"

#include "store/records/value_record.h"
#include "store/snapshot/restore.h"
#include "tools/dump/read/state_reader.h"
#include "tools/salvage/merge_rights.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

class Settlement {
 public:
  Settlement(Purpose purpose, Draft* draft)
      : purpose_(purpose), draft_(draft), applied_(draft->kv()->applied()) {}

  Status Run() {
    ReportRights(draft_);
    const Doubts& doubts = draft_->doubts;
    Progress progress("listing what is lost", "keys");
    const auto settle = [&](std::string_view key, const KeyDoubt& doubt) -> StatusOr<bool> {
      progress.Add();
      RAFTKV_RETURN_IF_ERROR(SettleKey(key, doubt));
      return true;
    };
    RAFTKV_RETURN_IF_ERROR(doubts.ForEach("", settle));
    RAFTKV_RETURN_IF_ERROR(ReportLeases());
    if (doubts.exact_to < applied_.revision) {
      draft_->losses.Add("revisions",
                         fmt::format("changes after revision {} may have had other revisions and "
                                     "version numbers in the cluster",
                                     doubts.exact_to),
                         {{"revisions_from", doubts.exact_to + 1}});
    }
    if (draft_->losses.count() > 0) {
      applied_.bumped_to = applied_.revision;  // its change may be gone
      if (purpose_ == Purpose::kServing) applied_.compact_revision = applied_.revision;
    }
    applied_.position = std::max(applied_.position, store::kRestoredPosition);
    return draft_->Commit(applied_);
  }

 private:
  Status SettleKey(std::string_view key, const KeyDoubt& doubt) {
    Draft::Version newest;
    Draft::Version kept;  // the newest that stays
    int64_t oldest_readable = 0;
    const int64_t last_lost = std::max(doubt.older_last, doubt.lost_last.main);
    const auto sort_out = [&](const Draft::Version& version) -> StatusOr<bool> {
      const int64_t main = version.revision.main;
      if (newest.revision.none()) newest = version;
      if (main <= applied_.compact_revision) oldest_readable = std::max(oldest_readable, main);
      const bool is_before_gap =
          purpose_ == Purpose::kServing && !kept.revision.none() && main <= last_lost;
      if (doubt.IsLost(version.revision) || is_before_gap) {
        RAFTKV_RETURN_IF_ERROR(Remove(key, version.revision));
      } else if (kept.revision.none()) {
        kept = version;
      }
      return true;
    };
    RAFTKV_RETURN_IF_ERROR(draft_->ForEachVersion(key, sort_out));
    if (newest.record.lease != kept.record.lease)
      RAFTKV_RETURN_IF_ERROR(MoveLease(key, newest.record.lease, kept.record.lease));
    const std::string name = "key " + QuoteText(key);
    Json fields{{"key", ToBase64(key)}};
    // Programs that know only ranges of keys must find these too.
    if (doubt.IsLost(newest.revision) || doubt.IsUnsure(newest.revision)) {
      fields.update({{"keys_from", ToBase64(key)}, {"keys_to", ToBase64(key)}});
      const KeySpan versions = VersionsOf(key);
      draft_->NameFile({store::ValueKeyOf(versions.from), store::ValueKeyOf(versions.to)}, &fields);
      draft_->NameFile(versions, &fields);
    }
    if (doubt.IsLost(newest.revision)) {
      fields["revision"] = newest.revision.main;
      if (kept.is_live()) fields["shown_revision"] = kept.revision.main;
      const std::string instead =
          kept.is_live() ? fmt::format("has the older one of revision {}", kept.revision.main)
                         : "is left out";
      draft_->losses.Add("value",
                         fmt::format("{}: its value of revision {} is lost, so it {}", name,
                                     newest.revision.main, instead),
                         fields);
    } else if (doubt.IsUnsure(newest.revision)) {
      draft_->losses.Add(
          "key",
          name + (newest.is_live() ? ": its value may be wrong, or it may have been deleted"
                                   : ": it is left out, but may have existed"),
          fields);
    } else if (newest.is_live() && newest.record.create_revision <= doubt.counters_to) {
      draft_->losses.Add(
          "counters",
          name + ": its value is right, but its history, version and create revision may be wrong",
          fields);
    } else if (last_lost != 0 && last_lost >= oldest_readable) {
      const int64_t first = doubt.older_last != 0 ? doubt.older_first : doubt.lost_first.main;
      fields.update({{"revisions_from", first}, {"revisions_to", last_lost}});
      draft_->losses.Add("history",
                         fmt::format("{}: older versions of revisions {} to {} are lost or damaged",
                                     name, first, last_lost),
                         fields);
    }
    return Status::Ok();
  }

  Status Remove(std::string_view key, store::Revision revision) {
    RAFTKV_RETURN_IF_ERROR(draft_->Delete(store::DataKey(key, revision)));
    return draft_->Delete(store::RevisionKey(revision));
  }

  Status MoveLease(std::string_view key, int64_t from, int64_t to) {
    if (from != 0) RAFTKV_RETURN_IF_ERROR(draft_->Delete(store::LeaseAttachmentKey(from, key)));
    if (to == 0) return Status::Ok();
    const std::string attachment = store::LeaseAttachmentKey(to, key);
    RAFTKV_RETURN_IF_ERROR(draft_->EnsureLease(to, &applied_));
    return draft_->Put(attachment, store::EncodeEmptyRecord(attachment));
  }

  Status ReportLeases() {
    return ForEachKvRecord(
        draft_->engine(), store::kLeaseKind, [this](std::string_view key, std::string_view record) {
          const StatusOr<store::Lease> lease = store::DecodeLeaseRecord(key, record);
          if (!lease.ok() || !lease->granted.none()) return true;
          draft_->losses.Add(
              "leases",
              fmt::format("lease {:x} is lost, but keys have it: it gets a TTL of {} s",
                          static_cast<uint64_t>(lease->id), kLostLeaseTtlS),
              {{"lease", lease->id}});
          return true;
        });
  }

  const Purpose purpose_;
  Draft* const draft_;
  store::AppliedRecord applied_;
};

}  // namespace

Status Settle(Purpose purpose, Draft* draft) { return Settlement(purpose, draft).Run(); }

}  // namespace raftkv::tools::dump
