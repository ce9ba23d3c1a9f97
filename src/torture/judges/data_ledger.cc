#include "torture/judges/data_ledger.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

#include "common/rng.h"

namespace raftkv::torture {
namespace {

constexpr size_t kDataFindingsShown = 5;

}  // namespace

DataLedger::DataLedger(const Options& options, std::string prefix)
    : seed_(options.seed),
      sizes_(options.value_bytes),
      prefix_(std::move(prefix)),
      entries_(options.PreloadedKeys()) {
  report_.keys = entries_.size();
}

std::string DataLedger::Key(size_t key) const { return fmt::format("{}{:08}", prefix_, key); }

std::string DataLedger::Value(size_t key, uint32_t version) const {
  Rng rng(Rng(Rng(seed_).Next() + key).Next() + version);
  const double share = static_cast<double>(rng.Next() >> 11) / 0x1p53;
  const auto least = static_cast<double>(sizes_.least);
  const auto size = static_cast<size_t>(
      std::llround(least * std::pow(static_cast<double>(sizes_.most) / least, share)));
  std::string value = std::to_string(version) + ":";
  // Random hex digits compress to a half at best, so the data takes real room.
  while (value.size() < size) value += fmt::format("{:016x}", rng.Next());
  value.resize(size);
  return value;
}

uint32_t DataLedger::NextVersion(size_t key) {
  std::lock_guard lock(mutex_);
  return ++entries_[key].newest;
}

void DataLedger::OnAcknowledged(size_t key, uint32_t version, int64_t revision) {
  std::lock_guard lock(mutex_);
  Entry& entry = entries_[key];
  entry.acknowledged = version;
  entry.revision = revision;
  entry.is_lost = false;
  ++report_.acknowledged;
}

void DataLedger::OnUnanswered(size_t key, uint32_t version) {
  std::lock_guard lock(mutex_);
  entries_[key].unanswered.push_back(version);
}

std::string DataLedger::WrongWith(size_t key, const mvccpb::KeyValue* found) const {
  if (found == nullptr) return "it is missing";
  const Entry& entry = entries_[key];
  const std::string& value = found->value();
  uint32_t version = entry.acknowledged;  // stays if the value begins with no number
  std::from_chars(value.data(), value.data() + value.size(), version);
  if (const std::string written = Value(key, version); value != written) {
    return fmt::format("its value is damaged from byte {} on, and has {} bytes of {}",
                       std::ranges::mismatch(value, written).in1 - value.begin(), value.size(),
                       written.size());
  }
  if (version == entry.acknowledged && found->mod_revision() == entry.revision) return "";
  if (found->mod_revision() > entry.revision && std::ranges::count(entry.unanswered, version) > 0) {
    return "";
  }
  return fmt::format("it holds version {} from revision {}", version, found->mod_revision());
}

void DataLedger::Judge(size_t key, const mvccpb::KeyValue* found, const std::string& endpoint) {
  std::lock_guard lock(mutex_);
  Entry& entry = entries_[key];
  const std::string wrong = WrongWith(key, found);
  if (wrong.empty() || std::exchange(entry.is_lost, true)) return;
  ++report_.lost;
  if (report_.wrong.size() == kDataFindingsShown) return;
  report_.wrong.push_back(
      fmt::format("version {} of {} was acknowledged at revision {}, but at {} {}",
                  entry.acknowledged, Key(key), entry.revision, endpoint, wrong));
}

DataReport DataLedger::report() const {
  std::lock_guard lock(mutex_);
  return report_;
}

}  // namespace raftkv::torture
