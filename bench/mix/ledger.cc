#include "bench/mix/ledger.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>

#include "common/rng.h"

namespace raftkv::bench::mix {
namespace {

constexpr size_t kProblemsMax = 20;

uint64_t HashOf(const Version& version) {
  const uint64_t hash = Rng(version.number).Next() ^ static_cast<uint64_t>(version.revision);
  return Rng(Rng(hash).Next() ^ version.stamp).Next();
}

}  // namespace

void Digest::Add(const Version& version) {
  ++count;
  sum += HashOf(version);
}

void Digest::Apply(const Event& event) {
  revision = event.current.revision;
  if (event.current.exists()) Add(event.current);
  if (event.previous.exists()) {
    --count;
    sum -= HashOf(event.previous);
  }
}

Version& Ledger::Account::At(uint32_t number) {
  if (number >= objects.size()) objects.resize(size_t{number} + 1);
  return objects[number];
}

void Ledger::Loaded(Resource resource, const Version& version) {
  accounts_[resource].At(version.number) = version;
  accounts_[resource].digests.front().Add(version);
  complete_revision_ = loaded_revision_ = std::max(loaded_revision_, version.revision);
}

void Ledger::Acknowledged(Resource resource, const Version& version) {
  Account& account = accounts_[resource];
  if (account.only_watched.erase(version) == 0) account.only_acknowledged.insert(version);
}

void Ledger::OutcomeUnknown(Resource resource, uint32_t number, uint64_t stamp) {
  accounts_[resource].unknown.emplace(number, stamp);
}

void Ledger::MayExpire(uint32_t number, Clock::time_point time) {
  if (number >= expiries_.size()) expiries_.resize(size_t{number} + 1, Clock::time_point::max());
  expiries_[number] = std::min(expiries_[number], time);
}

void Ledger::Watched(Resource resource, const Event& event, Clock::time_point now) {
  Account& account = accounts_[resource];
  const Version& version = event.current;
  Version& known = account.At(version.number);
  // Only the end of a lease changes several objects in one revision.
  const bool is_expiry = resource == kEvents && !version.exists() && known.exists();
  if (version.revision < position(resource) + (is_expiry ? 0 : 1)) {
    return Report(resource, version, "the event is repeated or out of order");
  }
  if (event.previous != known) Report(resource, version, "prev_kv is not the previous version");
  if (is_expiry) {
    ++expired_;
    if (version.number >= expiries_.size() || now < expiries_[version.number]) {
      Report(resource, version, "it was deleted before its lease ran out");
    }
  } else if (account.only_acknowledged.erase(version) == 0) {
    account.only_watched.insert(version);
  }
  account.digests.push_back(account.digests.back());
  account.digests.back().Apply({version, known});
  known = version.exists() ? version : Version();
  NoteRevision(version.revision);
}

void Ledger::NoteRevision(int64_t revision) {
  if (revision > complete_revision_) revisions_ahead_.insert(revision);
  while (revisions_ahead_.erase(complete_revision_ + 1) != 0) ++complete_revision_;
}

void Ledger::Read(Resource resource, const Version& acknowledged, const Version& found) {
  if (found == acknowledged) return;
  Report(resource, acknowledged,
         fmt::format("a read found another version, of revision {}", found.revision));
}

void Ledger::Saw(Resource resource, const Digest& digest, std::string who) {
  sightings_.push_back({resource, digest, std::move(who)});
}

void Ledger::Finish(int64_t revision) {
  if (complete_revision_ < revision) {
    Report(fmt::format("no watch got an event of revision {}", complete_revision_ + 1));
  }
  for (const Resource resource : kResources) {
    Account& account = accounts_[resource];
    for (const Version& version : account.only_acknowledged) {
      Report(resource, version, "the write was acknowledged, but has no event");
    }
    for (const Version& version : account.only_watched) {
      if (account.unknown.extract({version.number, version.stamp}).empty()) {
        Report(resource, version, "the event matches no write");
      }
    }
  }
  for (const Sighting& sighting : sightings_) Check(sighting);
}

void Ledger::Check(const Sighting& sighting) {
  const std::deque<Digest>& digests = accounts_[sighting.resource].digests;
  const Digest& seen = sighting.digest;
  const Digest& expected = *std::prev(std::ranges::upper_bound(
      digests.begin() + 1, digests.end(), seen.revision, {}, &Digest::revision));
  if (seen.count == expected.count && seen.sum == expected.sum) return;
  Report(fmt::format(
      "{} at revision {}: {} differs from what was written ({} objects, expected {})",
      kResourceNames[sighting.resource], seen.revision, sighting.who, seen.count, expected.count));
}

int64_t Ledger::position(Resource resource) const {
  return std::max(loaded_revision_, accounts_[resource].digests.back().revision);
}

void Ledger::Report(std::string problem) {
  if (problems_.size() < kProblemsMax) problems_.push_back(std::move(problem));
}

void Ledger::Report(Resource resource, const Version& version, std::string_view what) {
  Report(fmt::format("{}, object {}, revision {}: {}", kResourceNames[resource], version.number,
                     version.revision, what));
}

}  // namespace raftkv::bench::mix
