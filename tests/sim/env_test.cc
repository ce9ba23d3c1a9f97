// RocksDB on one thread over the simulated disk: it runs, and always the same way.
#include "sim/machine/env.h"

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <map>
#include <string>
#include <vector>

#include <rocksdb/sst_file_writer.h>

#include "sim/machine/seams.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/files/manifest_check.h"
#include "store/files/wal_scanner.h"
#include "wal/log_store.h"

namespace raftkv::sim {
namespace {

constexpr char kPath[] = "/node/db";

struct Machine {
  explicit Machine(uint64_t seed, uint32_t page_bytes = 4096)
      : disk(seed, page_bytes), env(&disk, &clock, seed, seed % 3 * 20'000) {
    EXPECT_EQ(disk.MakeDir("/node"), DiskResult::kOk);
    EXPECT_EQ(disk.SyncDir("/"), DiskResult::kOk);
  }

  store::EngineOptions Options() {
    store::EngineOptions options;
    options.path = kPath;
    options.env = &env;
    options.block_cache_bytes = 4 << 20;
    options.kv_memtable_bytes = 64 << 10;
    options.log_memtable_bytes = 64 << 10;
    options.wal_bytes_max = 256 << 10;
    return options;
  }

  SimDisk disk;
  SimClock clock;
  SimEnv env;
};

Status Bootstrap(Machine* machine) {
  store::NodeIdentity identity;
  identity.cluster = ClusterId(1);
  identity.node = NodeId(1);
  identity.node_name = "n1";
  return store::Engine::Bootstrap(machine->Options(), identity,
                                  wal::LogStore::BootstrapRecords(Membership{}));
}

StatusOr<std::unique_ptr<store::Engine>> Open(Machine* machine) {
  store::EngineOptions options = machine->Options();
  RAFTKV_RETURN_IF_ERROR(store::CheckManifest(kPath, &machine->env));
  RAFTKV_ASSIGN_OR_RETURN(const store::WalScan scan, store::ScanWalFiles(kPath, &machine->env));
  options.wal_recovery = scan.recovery;
  return store::Engine::Open(options);
}

// Writes the log, crashes, and checks that what was synced is there, so many times.
DiskTrace WriteAndCrash(uint64_t seed, int crashes, CrashKind kind) {
  SeedRocksDb(static_cast<uint32_t>(seed));
  spdlog::set_level(spdlog::level::off);
  Machine machine(seed);
  const SimEnv::Scope scope(&machine.env);
  Rng rng(seed);
  EXPECT_TRUE(Bootstrap(&machine).ok());
  Index synced;
  for (int crash = 0; crash <= crashes; ++crash) {
    auto engine = Open(&machine);
    EXPECT_TRUE(engine.ok()) << engine.status().message();
    if (!engine.ok()) break;
    wal::LogStore log(engine->get());
    const auto recovered = log.Recover();
    EXPECT_TRUE(recovered.ok()) << recovered.status().message();
    if (!recovered.ok()) break;
    EXPECT_GE(recovered->last, synced);
    Index last = recovered->last;
    if (kind == CrashKind::kHarsh && rng.Percent(50)) {
      machine.disk.KillAtSyncOf("MANIFEST");
    } else if (rng.Percent(70)) {
      machine.disk.KillAfter(rng.Below(200));
    }
    for (int i = 0; i < 30; ++i) {
      raft::AppendTask task;
      task.hard_state = HardState{Term(1), NodeId(1), Index()};
      const std::string payload(rng.Below(9000), 'p');
      task.entries.push_back(
          {last + 1, Term(1), EntryKind::kCommand, std::make_shared<const std::string>(payload)});
      rocksdb::WriteBatch batch;
      EXPECT_TRUE(log.AddToBatch(task, &batch).ok());
      rocksdb::WriteOptions write;
      if (!(*engine)->db()->Write(write, &batch).ok()) break;
      if (!(*engine)->db()->SyncWAL().ok()) break;
      ++last;
      synced = last;
      machine.clock.micros += 1000;
      while (rng.Percent(30) && machine.env.RunOne()) {
      }
    }
    machine.disk.Kill();
    engine->reset();
    machine.disk.SpareSyncs();
    machine.disk.Restart(kind);
  }
  return machine.disk.trace();
}

TEST(SimEnvTest, WhatWasSyncedSurvivesPowerLosses) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    WriteAndCrash(seed, 10, CrashKind::kPower);
    WriteAndCrash(seed, 10, CrashKind::kHarsh);
  }
}

TEST(SimEnvTest, TheSameSeedDoesTheSameIo) {
  const DiskTrace first = WriteAndCrash(7, 5, CrashKind::kPower);
  const DiskTrace again = WriteAndCrash(7, 5, CrashKind::kPower);
  const DiskTrace other = WriteAndCrash(8, 5, CrashKind::kPower);
  EXPECT_EQ(first.operations, again.operations);
  EXPECT_EQ(first.hash, again.hash);
  EXPECT_NE(first.hash, other.hash);
}

// What a process had written and not synced when it was killed, or could not sync, is in tables
// after the next start, and in its WAL file still, which a power loss may cut off. By then
// something may be written after it: that must not look like damage.
TEST(SimEnvTest, WhatAProcessDidNotSyncIsNoDamageTwoStartsLater) {
  spdlog::set_level(spdlog::level::off);
  for (uint64_t seed = 1; seed <= 80; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SeedRocksDb(static_cast<uint32_t>(seed));
    Machine machine(seed, 512);  // a page that small is torn anywhere
    const SimEnv::Scope scope(&machine.env);
    ASSERT_TRUE(Bootstrap(&machine).ok());
    const auto write = [](store::Engine* engine) {
      return engine->db()->Put(rocksdb::WriteOptions(), engine->raft_meta(), "test", "record").ok();
    };
    auto engine = Open(&machine);
    ASSERT_TRUE(engine.ok()) << engine.status().message();
    ASSERT_TRUE(write(engine->get()));
    if (seed % 2 == 0) {
      machine.disk.SetFaultHook([](DiskOp op, const std::string&) {
        return op == DiskOp::kSync ? DiskResult::kIoError : DiskResult::kOk;
      });
      ASSERT_FALSE((*engine)->db()->SyncWAL().ok());
    }
    machine.disk.Kill();
    engine->reset();
    machine.disk.Restart(CrashKind::kProcess);
    engine = Open(&machine);
    ASSERT_TRUE(engine.ok()) << engine.status().message();
    machine.disk.KillAfter(seed / 2 % 4);
    if (write(engine->get())) (void)(*engine)->db()->SyncWAL();
    machine.disk.Kill();
    engine->reset();
    machine.disk.Restart(CrashKind::kPower);
    engine = Open(&machine);
    ASSERT_TRUE(engine.ok()) << engine.status().message();
  }
}

// A table of a snapshot with so many keys that it has several blocks.
std::string WriteTable(Machine* machine, std::map<std::string, std::string>* pairs) {
  const std::string path = "/node/table.sst";
  for (int i = 0; i < 200; ++i) {
    (*pairs)["key" + std::to_string(1000 + i)] = std::string(200, 'v');
  }
  rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), store::StagedTableOptions(&machine->env));
  EXPECT_TRUE(writer.Open(path).ok());
  for (const auto& [key, value] : *pairs) EXPECT_TRUE(writer.Put(key, value).ok());
  EXPECT_TRUE(writer.Finish().ok());
  return path;
}

// Found by seed 2508259254: RocksDB takes a table whose first or last key it could not read for one
// without keys, and says nothing.
TEST(SimEnvTest, AReadErrorWhileASnapshotIsTakenInIsNoticed) {
  spdlog::set_level(spdlog::level::off);
  int failed = 0;
  for (int nth = 0; nth < 40; ++nth) {
    SCOPED_TRACE("read " + std::to_string(nth));
    SeedRocksDb(1);
    Machine machine(1);
    const SimEnv::Scope scope(&machine.env);
    ASSERT_TRUE(Bootstrap(&machine).ok());
    auto engine = Open(&machine);
    ASSERT_TRUE(engine.ok()) << engine.status().message();
    std::map<std::string, std::string> pairs;
    const std::string table = WriteTable(&machine, &pairs);
    machine.disk.SetFaultHook([left = nth](DiskOp op, const std::string&) mutable {
      return op == DiskOp::kRead && left-- == 0 ? DiskResult::kIoError : DiskResult::kOk;
    });
    const auto id = (*engine)->StageKv({table});
    machine.disk.SetFaultHook(nullptr);
    if (!id.ok()) {
      ++failed;
      continue;
    }
    const auto [key_on_record, id_on_record] = store::Engine::KvFamilyRecord(*id);
    ASSERT_TRUE(
        (*engine)
            ->db()
            ->Put(rocksdb::WriteOptions(), (*engine)->raft_meta(), key_on_record, id_on_record)
            .ok());
    const Status adopted = (*engine)->AdoptStagedKv(*id);
    ASSERT_TRUE(adopted.ok()) << adopted.message();
    const store::FamilyHandle staged = (*engine)->kv();
    for (const auto& [key, value] : pairs) {
      std::string found;
      const rocksdb::Status read =
          (*engine)->db()->Get(rocksdb::ReadOptions(), staged.get(), key, &found);
      ASSERT_TRUE(read.ok()) << key << ": " << read.ToString();
    }
  }
  EXPECT_GT(failed, 0);
  EXPECT_LT(failed, 40);
}

TEST(SimEnvTest, ASnapshotEndsTheProcessIfTheDatabaseHasStoppedWriting) {
  spdlog::set_level(spdlog::level::off);
  SeedRocksDb(1);
  Machine machine(1);
  const SimEnv::Scope scope(&machine.env);
  ASSERT_TRUE(Bootstrap(&machine).ok());
  const auto engine = Open(&machine).value();
  ASSERT_TRUE(engine->db()->Put({}, engine->raft_meta(), "key", "value").ok());
  machine.disk.SetFaultHook([](DiskOp, const std::string& path) {
    return path.ends_with(".sst") ? DiskResult::kIoError : DiskResult::kOk;
  });
  ASSERT_FALSE(engine->FlushLog().ok());
  machine.disk.SetFaultHook(nullptr);

  std::map<std::string, std::string> pairs;
  EXPECT_THROW((void)engine->StageKv({WriteTable(&machine, &pairs)}), ProcessEnd);
}

}  // namespace
}  // namespace raftkv::sim
