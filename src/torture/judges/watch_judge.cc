#include "torture/judges/watch_judge.h"

#include <algorithm>

namespace raftkv::torture {
namespace {

// Compares one watch's answers with the events that it should have got.
class WatchJudge {
 public:
  WatchJudge(const StoreHistory& history, const WatchRecord& record)
      : history_(history), record_(record) {
    next_ = FirstAt(record.from);
    SkipUnwanted();
  }

  std::string Judge() {
    int64_t served = record_.from - 1;
    for (const WatchAnswer& answer : record_.answers) {
      if (answer.revision > history_.last) return "";
      for (const Event& event : answer.events) {
        if (const std::string wrong = Take(event, answer.compacted); !wrong.empty()) return wrong;
        served = event.now->mod_revision;
      }
      if (answer.revision < served) {
        return "an answer says revision " + std::to_string(answer.revision) + " after revision " +
               std::to_string(served) + " was served";
      }
      served = answer.revision;
      if (next_ == history_.events.size() || Next().now->mod_revision > served) continue;
      if (!answer.events.empty() &&
          Next().now->mod_revision == answer.events.back().now->mod_revision && WasGiven(Next())) {
        return "the events of revision " + std::to_string(served) + " came in more than one answer";
      }
      if (WasGiven(Next())) {
        return "revision " + std::to_string(served) + " was reported as served before " +
               Describe(*Next().now) + " came";
      }
      return "revision " + std::to_string(served) + " was reported as served, but " + Lost();
    }
    return "";
  }

 private:
  size_t FirstAt(int64_t revision) const {
    const auto first = std::partition_point(
        history_.events.begin(), history_.events.end(),
        [&](const Event& event) { return event.now->mod_revision < revision; });
    return static_cast<size_t>(first - history_.events.begin());
  }

  const Event& Next() const { return history_.events[next_]; }

  void SkipUnwanted() {
    while (next_ < history_.events.size() && !record_.keys.Wants(*Next().now)) ++next_;
  }

  // Whether the event is anywhere in the answers.
  bool WasGiven(const Event& event) const {
    for (const WatchAnswer& answer : record_.answers) {
      for (const Event& given : answer.events) {
        if (given.now == event.now) return true;
      }
    }
    return false;
  }

  std::string Lost() const { return Describe(*Next().now) + " never came"; }

  // Compares the next event that came with the next that is due.
  std::string Take(const Event& event, int64_t compacted) {
    if (next_ < history_.events.size() && event.now == Next().now) {
      const bool may_lack = !record_.keys.prev_kv || event.now->mod_revision <= compacted;
      const bool has_right_one = record_.keys.prev_kv && event.before == Next().before;
      if (!has_right_one && !(may_lack && event.before == nullptr)) {
        return Describe(*event.now) + " came with a wrong prev_kv: " +
               (event.before == nullptr ? "none" : Describe(*event.before));
      }
      ++next_;
      SkipUnwanted();
      return "";
    }
    const int64_t revision = event.now->mod_revision;
    if (revision < record_.from) {
      return Describe(*event.now) + " came, which is from before the start of the watch";
    }
    for (size_t i = FirstAt(revision); i < history_.events.size(); ++i) {
      const SeenVersion* known = history_.events[i].now;
      if (known->mod_revision != revision) break;
      if (known != event.now) continue;
      if (!record_.keys.Wants(*known))
        return Describe(*event.now) + " came, which was not asked for";
      if (i < next_) return Describe(*event.now) + " came twice";
      if (!WasGiven(Next())) return Lost() + ", though " + Describe(*event.now) + " did";
      return Describe(*event.now) + " came before " + Describe(*Next().now);
    }
    return Describe(*event.now) + " came, which never happened so";
  }

  const StoreHistory& history_;
  const WatchRecord& record_;
  size_t next_ = 0;  // of the history's events: the next that is due
};

}  // namespace

bool WatchedKeys::Wants(const KeyVersion& version) const {
  return (version.is_delete ? deletes : puts) && check::IsInRange(version.key, key, range_end);
}

std::string WrongWith(const StoreHistory& history, const WatchRecord& record) {
  return WatchJudge(history, record).Judge();
}

}  // namespace raftkv::torture
