#include "raft/lineage.h"
#include <algorithm>
#include <utility>
#include "common/coding.h"

namespace raftkv::raft {
namespace {

bool AreOtherIds(uint64_t a, uint64_t b) { return a != 0 && b != 0 && a != b; }

}  // namespace

Lineage::Lineage(std::vector<Period> periods) {
  if (periods.size() > kPeriodsMax) periods.erase(periods.begin(), periods.end() - kPeriodsMax);
  periods_ = std::make_shared<const std::vector<Period>>(std::move(periods));
}

std::span<const Lineage::Period> Lineage::periods() const {
  return periods_ ? std::span(*periods_) : std::span<const Period>();
}

std::optional<Lineage::Period> Lineage::At(Index index) const {
  const std::span<const Period> all = periods();
  const auto next = std::ranges::upper_bound(all, index, {}, &Period::first);
  return next == all.begin() ? std::nullopt : std::optional(*(next - 1));
}

uint64_t Lineage::IdOf(Term term) const {
  const std::span<const Period> all = periods();
  const auto found = std::ranges::lower_bound(all, term, {}, &Period::term);
  return found != all.end() && found->term == term ? found->id : 0;
}

Lineage Lineage::With(const Period& next) const {
  std::vector<Period> all(periods().begin(), periods().end());
  all.push_back(next);
  return Lineage(std::move(all));
}

Lineage Lineage::FittedTo(LogPosition before_first, std::span<const TermRun> terms) const {
  std::vector<Period> fitted;
  if (At(before_first.index).value_or(Period()).term == before_first.term) {
    for (const Period& period : periods()) {
      if (period.first <= before_first.index) fitted.push_back(period);
    }
  } else {
    fitted.push_back({before_first.index, before_first.term, IdOf(before_first.term)});
  }
  for (const TermRun& run : terms) {
    if (fitted.empty() || fitted.back().term != run.term)
      fitted.push_back({run.first, run.term, IdOf(run.term)});
  }
  return Lineage(std::move(fitted));
}

std::string Lineage::Encode() const {
  std::string bytes;
  Period before;
  for (const Period& period : periods()) {
    AppendVarint(&bytes, period.first - before.first);
    AppendVarint(&bytes, period.term - before.term);
    AppendLittleEndian64(&bytes, period.id);
    before = period;
  }
  return bytes;
}

std::optional<Lineage> Lineage::Decode(std::string_view bytes) {
  std::vector<Period> all;
  for (Period before; !bytes.empty(); before = all.back()) {
    uint64_t entries = 0, terms = 0, id = 0;
    if (!ConsumeVarint(&bytes, &entries) || !ConsumeVarint(&bytes, &terms) ||
        !ConsumeLittleEndian64(&bytes, &id)) {
      return std::nullopt;
    }
    all.push_back({Index(before.first.value() + entries), Term(before.term.value() + terms), id});
    if (all.back().first <= before.first || all.back().term <= before.term) return std::nullopt;
  }
  return Lineage(std::move(all));
}

bool Lineage::operator==(const Lineage& other) const {
  return std::ranges::equal(periods(), other.periods());
}

bool DifferAt(const Lineage& a, const Lineage& b, Index index) {
  const std::optional<Lineage::Period> in_a = a.At(index), in_b = b.At(index);
  return in_a && in_b && (in_a->term != in_b->term || AreOtherIds(in_a->id, in_b->id));
}

bool ReuseTerm(const Lineage& a, const Lineage& b) {
  return std::ranges::any_of(a.periods(), [&b](const Lineage::Period& period) {
    return AreOtherIds(period.id, b.IdOf(period.term));
  });
}

std::string LogOutline::Encode() const {
  std::string bytes;
  AppendVarint(&bytes, commit.value());
  return bytes + lineage.Encode();
}

LogOutline LogOutline::Decode(std::string_view bytes) {
  uint64_t commit = 0;
  if (!ConsumeVarint(&bytes, &commit)) return {};
  return {Lineage::Decode(bytes).value_or(Lineage()), Index(commit)};
}

bool HaveForked(const LogOutline& a, const LogOutline& b) {
  return DifferAt(a.lineage, b.lineage, std::min(a.commit, b.commit));
}

}  // namespace raftkv::raft
