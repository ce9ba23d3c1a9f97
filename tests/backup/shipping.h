// A log and a place in memory, for the tests of those who write and tend a backup.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/histories.h"
#include "backup/retention.h"
#include "backup/shipper.h"
#include "common/rng.h"
#include "rpc.pb.h"
#include "sim/recovery/memory_place.h"
#include "store/records/command.h"

namespace raftkv::backup {

inline constexpr ClusterId kCluster(7);
inline constexpr int64_t kWallMs = 1'800'000'000'000;
inline constexpr uint64_t kRetentionMs = 1000;

// Stands for a member, all of whose log is applied, and for its place.
struct Shipping final : ShipperSource, raft::LogReader {
  Shipping() { notes.Add({.offset_ms = kWallMs}, /*clock_ms=*/0, /*revision=*/1); }

  const raft::LogReader& log() const override { return *this; }
  Index log_first() const override { return first; }
  store::Calendar calendar() const override { return notes; }
  ClusterHistory history() const override { return own_history; }
  Membership membership() const override {
    Membership members;
    members.info[NodeId(1)].peer_urls = {peer_url};
    if (names_owner) members.voters.insert(NodeId(1));
    return members;
  }
  raft::Lineage lineage() const override { return terms; }
  StatusOr<Index> CatchUp() override { return applied.position.index; }
  bool is_deposed() const override { return has_lost_leadership; }
  uint64_t Random() override { return ++unique; }
  Status Read(Index from, Index to, uint64_t bytes_max, std::vector<Entry>* out) const override {
    for (uint64_t bytes = 0; from <= to && bytes <= bytes_max; ++from) {
      out->push_back(entries.at(from.value() - 1));
      bytes += EntryBytes(out->back());
    }
    return Status::Ok();
  }

  void Append(EntryKind kind, std::string payload) {
    applied.position = {Index(entries.size() + 1), Term(1)};
    entries.push_back({applied.position.index, Term(1), kind,
                       std::make_shared<const std::string>(std::move(payload))});
  }
  void Put(size_t value_bytes = 1) {
    etcdserverpb::PutRequest put;
    put.set_key("k");
    // Random, so that its size stays when it is compressed.
    for (Rng rng(unique); put.value().size() < value_bytes;) {
      put.mutable_value()->push_back(static_cast<char>(rng.Next()));
    }
    std::string command =
        store::EncodeCommand(store::CommandType::kPut, ++unique, {}, put.SerializeAsString());
    store::StampCommandTime(&command, applied.time_ms = clock_ms);
    Append(EntryKind::kCommand, std::move(command));
    ++applied.revision;
  }

  void ChangeLeader() { shipper = std::make_unique<Shipper>(options, &place, this); }
  Status Round() { return shipper->ShipAndMark(applied, clock_ms).status(); }
  void Copy() {
    ASSERT_EQ(Round(), Status::Ok());
    place.Put(FullCopy{applied.position, applied.revision, applied.time_ms}.Path(shipper->series()),
              "copy");
    ASSERT_EQ(Round(), Status::Ok());
  }
  Series Own() { return ReadSeries(&place, shipper->series()).value(); }
  std::vector<Series> Others() { return ReadOtherOutlines(&place, shipper->series()).value(); }
  Status Tidy() { return DeleteExpired(&place, Own(), Others(), {kRetentionMs}); }
  void RemoveMarks() {
    const std::vector<MarkName> marks = ListMarks(&place, shipper->series()).value();
    for (const MarkName& mark : marks)
      ASSERT_EQ(place.Remove(mark.Path(shipper->series())), Status::Ok());
  }
  size_t CountSeries() { return place.Folders()->size(); }

  // Returns whether some copy, and the files after it, give the log up to `index`.
  bool CanRestore(const Series& series, Index index) {
    Index at;
    for (const FullCopy& copy : series.copies) {
      if (copy.position.index <= index) at = copy.position.index;
    }
    if (at.none()) return false;
    for (const ChangesFile& file : series.changes) {
      if (at >= index || file.last <= at || file.first > at + 1) continue;
      const Changes changes = ReadChanges(&place, series.name, file).value();
      for (const Entry& entry : changes.entries) {
        EXPECT_EQ(entry.bytes(), entries.at(entry.index.value() - 1).bytes());
      }
      at = file.last;
    }
    return at >= index;
  }

  // Starts the node again, which notes the time that it was down.
  void Restart() {
    notes.Add({notes.offset_ms() + 100, applied.revision, Index(entries.size())}, clock_ms,
              applied.revision);
    ChangeLeader();
  }
  // Starts the node on an empty directory.
  void FoundAgain(HistoryId id) {
    entries.clear();
    own_history = {id, kCluster};
    notes = {};
    notes.Add({.offset_ms = kWallMs}, ++clock_ms, /*revision=*/1);
    ChangeLeader();
  }
  void CutLogBeyondBackup() {
    for (int i = 0; i < 10; ++i) Put();
    first = applied.position.index;
  }
  void OutliveRetention() {
    clock_ms += 2 * kRetentionMs;
    for (int i = 0; i < 10; ++i) Put();
    Copy();
    ASSERT_EQ(Tidy(), Status::Ok());
  }
  std::vector<ForeignSeries> Foreign() { return FindForeignSeries(Own(), Others()); }

  raft::Lineage terms;

  store::Calendar notes;
  ClusterHistory own_history{HistoryId(1), kCluster};
  std::string peer_url = "http://a:2380";
  bool names_owner = false;  // in its marks, which older versions did not
  std::vector<Entry> entries;
  Index first{1};
  bool has_lost_leadership = false;
  store::AppliedRecord applied;
  uint64_t clock_ms = 1;
  uint64_t unique = 0;
  int requests = 0;
  bool fails_writes = false;
  bool stores_failed_writes = false;
  sim::MemoryPlace place{{[this] {
                            ++requests;
                            return Status::Ok();
                          },
                          [this](const std::string& path, const std::string& bytes) {
                            ++requests;
                            if (!fails_writes || stores_failed_writes) place.Put(path, bytes);
                            return fails_writes ? Status(Code::kUnavailable, "down") : Status::Ok();
                          }}};
  ShipperOptions options{kCluster, /*full_every_ms=*/500, /*file_bytes=*/200,
                         /*changes_bytes_min=*/5000};
  std::unique_ptr<Shipper> shipper = std::make_unique<Shipper>(options, &place, this);
};

}  // namespace raftkv::backup
