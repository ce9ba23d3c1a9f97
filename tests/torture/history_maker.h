// A store that has only its history, for tests of what is judged by it.
#pragma once

#include <string>
#include <utility>

#include "torture/judges/store_history.h"

namespace raftkv::torture {

class HistoryMaker {
 public:
  // Begins the next revision; it is that of all events up to the next call.
  HistoryMaker& Next() {
    ++history.last;
    return *this;
  }

  Event Put(const std::string& key, const std::string& value, int64_t lease = 0,
            int64_t seen_ns = 0) {
    const SeenVersion* before = Find(key);
    return Add({.key = key,
                .value = value,
                .create_revision = before == nullptr ? history.last : before->create_revision,
                .mod_revision = history.last,
                .version = before == nullptr ? 1 : before->version + 1,
                .lease = lease},
               seen_ns);
  }

  Event Delete(const std::string& key, int64_t seen_ns = 0) {
    return Add({.is_delete = true, .key = key, .value = "", .mod_revision = history.last}, seen_ns);
  }

  VersionPool pool;
  KeyState state;
  StoreHistory history{.first = 1, .last = 0, .events = {}};

 private:
  const SeenVersion* Find(const std::string& key) const {
    const auto found = state.find(key);
    return found == state.end() ? nullptr : found->second;
  }

  Event Add(KeyVersion version, int64_t seen_ns) {
    const SeenVersion* before = Find(version.key);
    const Event event{pool.Keep(std::move(version), seen_ns), before};
    Apply(event, &state);
    history.events.push_back(event);
    return event;
  }
};

}  // namespace raftkv::torture
