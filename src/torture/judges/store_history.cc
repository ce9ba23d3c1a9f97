#include "torture/judges/store_history.h"
#include "common/formats/message_text.h"

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>

namespace raftkv::torture {

KeyVersion VersionOf(const mvccpb::KeyValue& kv, bool is_delete) {
  return {.is_delete = is_delete,
          .key = kv.key(),
          .value = kv.value(),
          .create_revision = kv.create_revision(),
          .mod_revision = kv.mod_revision(),
          .version = kv.version(),
          .lease = kv.lease()};
}

size_t VersionPool::Hash::operator()(const SeenVersion& version) const {
  return std::hash<std::string>()(version.key) ^
         (static_cast<size_t>(version.mod_revision) * 0x9e3779b97f4a7c15ull);
}

const SeenVersion* VersionPool::Keep(KeyVersion version, int64_t now_ns) {
  std::lock_guard lock(mutex_);
  return &*versions_.insert({std::move(version), now_ns}).first;
}

std::vector<Event> EventsOf(const etcdserverpb::WatchResponse& response, VersionPool* pool,
                            int64_t now_ns) {
  std::vector<Event> events;
  for (const mvccpb::Event& event : response.events()) {
    const bool is_delete = event.type() == mvccpb::Event::DELETE;
    Event kept;
    kept.now = pool->Keep(VersionOf(event.kv(), is_delete), now_ns);
    if (event.has_prev_kv()) {
      kept.before = pool->Keep(VersionOf(event.prev_kv(), /*is_delete=*/false), now_ns);
    }
    events.push_back(kept);
  }
  return events;
}

std::string Describe(const KeyVersion& version) {
  std::string text = version.is_delete ? "delete " : "put ";
  text += check::Quote(version.key);
  if (!version.is_delete) text += " = " + check::Quote(version.value.substr(0, 60));
  return text + " at revision " + std::to_string(version.mod_revision);
}

void Apply(const Event& event, KeyState* state) {
  if (event.now->is_delete) {
    state->erase(event.now->key);
  } else {
    (*state)[event.now->key] = event.now;
  }
}

std::string WrongWith(const StoreHistory& history) {
  KeyState state;
  int64_t revision = history.first;
  for (const Event& event : history.events) {
    const SeenVersion& now = *event.now;
    if (now.mod_revision < revision || now.mod_revision > history.last) {
      return Describe(*event.now) + " is out of order";
    }
    revision = now.mod_revision;
    const auto found = state.find(now.key);
    const SeenVersion* before = found == state.end() ? nullptr : found->second;
    if (event.before != before) {
      return Describe(*event.now) + " replaced " +
             (event.before == nullptr ? "nothing" : Describe(*event.before)) + ", but there was " +
             (before == nullptr ? "nothing" : Describe(*before));
    }
    if (now.is_delete) {
      if (before == nullptr) return Describe(*event.now) + " deleted nothing";
      if (now.version != 0 || now.create_revision != 0 || now.lease != 0 || !now.value.empty()) {
        return Describe(*event.now) + " says more than key and revision";
      }
    } else if (now.version != (before == nullptr ? 1 : before->version + 1) ||
               now.create_revision !=
                   (before == nullptr ? now.mod_revision : before->create_revision)) {
      return Describe(*event.now) + " has version " + std::to_string(now.version) +
             " and was created at " + std::to_string(now.create_revision) +
             ", which does not follow from the version before";
    }
    Apply(event, &state);
  }
  return "";
}

std::string DifferenceOf(const StoreHistory& a, const StoreHistory& b) {
  const auto [in_a, in_b] =
      std::mismatch(a.events.begin(), a.events.end(), b.events.begin(), b.events.end());
  if (in_a == a.events.end() && in_b == b.events.end()) return "";
  return (in_a == a.events.end() ? "nothing" : Describe(*in_a->now)) + " against " +
         (in_b == b.events.end() ? "nothing" : Describe(*in_b->now));
}

std::string DifferenceOf(const KeyState& state, const etcdserverpb::RangeResponse& range) {
  KeyState left = state;
  for (const mvccpb::KeyValue& kv : range.kvs()) {
    const auto known = left.find(kv.key());
    if (known == left.end()) return "there is no event of " + check::Quote(kv.key());
    if (VersionOf(kv, /*is_delete=*/false) != *known->second) {
      return "the events end with " + Describe(*known->second) + ", but there was " +
             MessageText(kv);
    }
    left.erase(known);
  }
  return left.empty() ? "" : check::Quote(left.begin()->first) + " is missing";
}

std::string MissingWrite(const StoreHistory& history, const check::History& operations) {
  std::unordered_set<std::string_view> written;
  for (const Event& event : history.events) {
    if (!event.now->is_delete) written.insert(event.now->value);
  }
  for (const check::Operation& op : operations) {
    if (op.outcome != check::Outcome::kOk || op.taken() == nullptr) continue;
    if (op.revision > history.last) continue;
    for (const check::Step& step : *op.taken()) {
      if (step.kind == check::StepKind::kPut && !written.contains(*step.value)) {
        return check::Describe(op, 0);
      }
    }
  }
  return "";
}

}  // namespace raftkv::torture
