#include "server/watch/event_encoder.h"

#include <bit>
#include <utility>

#include "common/check.h"
#include "common/coding.h"

namespace raftkv::server {
namespace {

// Protobuf tags: the field's number and its wire type.
constexpr char Varint(int field) { return static_cast<char>(field << 3); }
constexpr char Bytes(int field) { return static_cast<char>((field << 3) | 2); }
constexpr char kEvents = Bytes(11);  // WatchResponse.events

size_t VarintBytes(uint64_t v) { return (std::bit_width(v | 1) + 6) / 7; }

size_t NumberBytes(int64_t v) { return v == 0 ? 0 : 1 + VarintBytes(static_cast<uint64_t>(v)); }

size_t StringBytes(std::string_view bytes) {
  return bytes.empty() ? 0 : 1 + VarintBytes(bytes.size()) + bytes.size();
}

void AppendNumber(char tag, int64_t v, std::string* out) {
  if (v == 0) return;
  out->push_back(tag);
  AppendVarint(out, static_cast<uint64_t>(v));
}

void AppendString(char tag, std::string_view bytes, std::string* out) {
  if (bytes.empty()) return;
  out->push_back(tag);
  AppendLengthPrefixed(out, bytes);
}

// mvccpb.KeyValue
size_t KeyValueBytes(const store::KeyVersion& kv) {
  return StringBytes(kv.key) + NumberBytes(kv.create_revision) + NumberBytes(kv.mod.main) +
         NumberBytes(kv.version) + StringBytes(kv.value) + NumberBytes(kv.lease);
}

void AppendKeyValue(char tag, const store::KeyVersion& kv, std::string* out) {
  out->push_back(tag);
  AppendVarint(out, KeyValueBytes(kv));
  AppendString(Bytes(1), kv.key, out);
  AppendNumber(Varint(2), kv.create_revision, out);
  AppendNumber(Varint(3), kv.mod.main, out);
  AppendNumber(Varint(4), kv.version, out);
  AppendString(Bytes(5), kv.value, out);
  AppendNumber(Varint(6), kv.lease, out);
}

}  // namespace

SharedEvents EventMemory::Keep(std::string events) {
  const size_t bytes = events.size();
  bytes_->fetch_add(bytes, std::memory_order_relaxed);
  return {new std::string(std::move(events)), [counter = bytes_, bytes](const std::string* kept) {
            counter->fetch_sub(bytes, std::memory_order_relaxed);
            delete kept;
          }};
}

// mvccpb.Event
void AppendEvent(const store::Change& change, const store::KeyVersion* replaced, std::string* out) {
  const size_t kv_bytes = KeyValueBytes(change.version);
  size_t bytes = 1 + VarintBytes(kv_bytes) + kv_bytes + (change.version.tombstone ? 2 : 0);
  if (replaced != nullptr) {
    const size_t replaced_bytes = KeyValueBytes(*replaced);
    bytes += 1 + VarintBytes(replaced_bytes) + replaced_bytes;
  }
  out->reserve(out->size() + bytes + 1 + kVarintBytesMax);
  out->push_back(kEvents);
  AppendVarint(out, bytes);
  if (change.version.tombstone) AppendNumber(Varint(1), 1, out);  // DELETE
  AppendKeyValue(Bytes(2), change.version, out);
  if (replaced != nullptr) AppendKeyValue(Bytes(3), *replaced, out);
}

std::vector<std::string> SplitEvents(std::string_view events, size_t bytes_max) {
  std::vector<std::string> parts(1);
  while (!events.empty()) {
    std::string_view rest = events.substr(1);
    std::string_view event;
    RAFTKV_CHECK(ConsumeLengthPrefixed(&rest, &event), "malformed events");
    const std::string_view whole = events.substr(0, events.size() - rest.size());
    if (!parts.back().empty() && parts.back().size() + whole.size() > bytes_max) {
      parts.emplace_back();
    }
    parts.back().append(whole);
    events = rest;
  }
  return parts;
}

const SharedEvents& EventEncoder::For(const Watch& watch, bool* missed) {
  Encoded& encoded = encoded_[(watch.no_puts ? 1 : 0) + (watch.no_deletes ? 2 : 0) +
                              (watch.wants_replaced ? 4 : 0)];
  if (!encoded.done) {
    encoded.done = true;
    Encode(watch, &encoded);
  }
  *missed = encoded.missed;
  return encoded.events;
}

void EventEncoder::Encode(const Watch& watch, Encoded* out) const {
  std::string events;
  for (const store::Change* change : changes_) {
    if (!watch.Wants(change->version.tombstone)) continue;
    if (!watch.wants_replaced || change->previous.none()) {
      AppendEvent(*change, nullptr, &events);
      continue;
    }
    const bool found = find_replaced_(*change, [&](const store::KeyVersion* replaced) {
      AppendEvent(*change, replaced, &events);
    });
    if (!found) {
      out->missed = true;
      return;
    }
  }
  if (!events.empty()) out->events = memory_->Keep(std::move(events));
}

}  // namespace raftkv::server
