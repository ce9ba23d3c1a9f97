// Converts the notes about a member's health to and from their form on the wire.
#pragma once

#include <algorithm>
#include <cstdint>

#include "raft.pb.h"
#include "server/health/health_judge.h"

namespace raftkv::server {

inline peer::v1::Notes EncodeHealthNote(const HealthNote& note) {
  const auto milliseconds = [](Millis time) {
    return static_cast<uint32_t>(std::min<int64_t>(time.count(), UINT32_MAX));
  };
  peer::v1::Notes notes;
  peer::v1::HealthNote* const out = notes.mutable_health();
  out->set_state(static_cast<uint32_t>(note.state));
  out->set_delay_ms(milliseconds(note.delay));
  out->set_valid_ms(milliseconds(note.valid_for));
  out->set_commit(note.commit.value());
  out->set_hears_you(note.hears_you);
  out->set_hears_leader(note.hears_leader);
  out->set_has_handed_over(note.has_handed_over);
  out->set_is_behind(note.is_behind);
  out->set_asks_to_lead(note.asks_to_lead);
  return notes;
}

inline HealthNote DecodeHealthNote(const peer::v1::HealthNote& in) {
  // A member in a state that only a later version knows must not pass for a better one.
  const bool is_known = in.state() <= static_cast<uint32_t>(HealthState::kCutOff);
  return {.state = is_known ? static_cast<HealthState>(in.state()) : HealthState::kStuck,
          .delay = Millis(in.delay_ms()),
          .valid_for = Millis(in.valid_ms()),
          .commit = Index(in.commit()),
          .hears_you = in.hears_you(),
          .hears_leader = in.hears_leader(),
          .has_handed_over = in.has_handed_over(),
          .is_behind = in.is_behind(),
          .asks_to_lead = in.asks_to_lead()};
}

}  // namespace raftkv::server
