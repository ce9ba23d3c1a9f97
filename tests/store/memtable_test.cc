// Our memtable orders entries as RocksDB's own does, also for readers that run beside the writer.
#include "store/engine/memtable.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <atomic>
#include <cstdlib>
#include <memory>
#include <memory_resource>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "common/coding.h"
#include "store/engine/entry_list.h"
#include "store/files/open_database.h"

namespace raftkv::store {
namespace {

// Mixes keys that ascend, descend, repeat, share a long beginning, and are prefixes of each other.
std::string MemtableKey(std::mt19937_64& random, uint64_t count) {
  std::string key;
  switch (random() % 6) {
    case 0:
      AppendBigEndian64(&(key = "r"), count);
      return key;
    case 1:
      AppendBigEndian64(&(key = "r"), random() % (count + 1));
      return key;
    case 2:
      AppendBigEndian64(&(key = "d/hot/" + std::to_string(random() % 20)), ~count);
      return key;
    case 3:
      return "v" + std::string(200, '/') + std::to_string(random() % 3000);
    case 4:
      AppendBigEndian64(&(key = "t"), count);
      return key;
    default:
      for (size_t size = random() % 12; size > 0; --size) key += "\0\0\1\xff"[random() % 4];
      return key;
  }
}

uint64_t MemtableSeed() {
  const char* const seed = std::getenv("RAFTKV_SEED");
  return seed != nullptr ? std::stoull(seed) : 1;
}

class EntryListTest : public testing::Test {
 protected:
  EntryList::Entry* NewEntry(std::string key, uint64_t sequence) {
    AppendLittleEndian64(&key, sequence << 8 | 1);
    std::string contents;
    AppendLengthPrefixed(&contents, key);
    EntryList::Entry* const entry = list_.NewEntry(contents.size());
    contents.copy(entry->contents(), contents.size());
    return entry;
  }

  const testing::ScopedTrace replay_{__FILE__, __LINE__,
                                     "RAFTKV_SEED=" + std::to_string(MemtableSeed())};
  std::mt19937_64 random_{MemtableSeed()};
  std::pmr::monotonic_buffer_resource memory_;
  EntryList list_{[this](size_t bytes) { return memory_.allocate(bytes, alignof(void*)); }};
};

TEST_F(EntryListTest, KeepsEachEntryOnceAndInOrder) {
  EXPECT_EQ(list_.First(), nullptr);
  EXPECT_EQ(list_.Last(), nullptr);
  std::set<EntryList::Key> expected;
  for (uint64_t count = 0; count < 40'000; ++count) {
    EntryList::Entry* const entry = NewEntry(MemtableKey(random_, count), random_() % 4);
    ASSERT_EQ(list_.Insert(entry), expected.insert(entry->key()).second);
  }
  const EntryList::Entry* last = nullptr;
  for (const EntryList::Key& key : expected) {
    const auto [before, found] = list_.Find(key);
    ASSERT_EQ(before, last);
    ASSERT_EQ(found, last == nullptr ? list_.First() : last->next());
    ASSERT_EQ(found->key().bytes.data(), key.bytes.data());
    last = found;
  }
  EXPECT_EQ(list_.Last(), last);
}

// Each run begins right in front of the previous run's entries, which are not in the tree.
TEST_F(EntryListTest, FindsAKeyBehindManyShortAscendingRuns) {
  for (int run = 999; run >= 100; --run) {
    ASSERT_TRUE(list_.Insert(NewEntry("ka" + std::to_string(1100 - run + 1000), 1)));
    for (const char last : {'1', '2', '3', '4'})
      ASSERT_TRUE(list_.Insert(NewEntry("kb" + std::to_string(run) + last, 1)));
  }
  EXPECT_EQ(list_.Find({"kb9994", 1}).at_or_after, list_.Last());
}

TEST_F(EntryListTest, ReadersFindAllEarlierEntriesWhileTheWriterGoesOn) {
  std::vector<EntryList::Entry*> entries(60'000);
  for (uint64_t count = 0; count < entries.size(); ++count)
    entries[count] = NewEntry(MemtableKey(random_, count), count);
  ASSERT_TRUE(list_.Insert(entries.front()));
  std::atomic<size_t> inserted = 1;
  const auto read = [&] {
    // The newest entries lie in the nodes that change most.
    for (size_t turn = 0, size = 0; size < entries.size(); ++turn) {
      size = inserted;
      const EntryList::Entry* const wanted = entries[size - 1 - turn % std::min<size_t>(size, 300)];
      ASSERT_EQ(list_.Find(wanted->key()).at_or_after, wanted);
    }
  };
  const std::jthread first(read);
  const std::jthread second(read);
  for (; inserted < entries.size(); ++inserted) EXPECT_TRUE(list_.Insert(entries[inserted]));
}

// Returns all that a random series of writes and reads has seen.
std::vector<std::string> UseMemtable(std::shared_ptr<rocksdb::MemTableRepFactory> factory) {
  const std::unique_ptr<rocksdb::Env> env(rocksdb::NewMemEnv(rocksdb::Env::Default()));
  rocksdb::Options options;
  options.env = env.get();
  options.create_if_missing = true;
  options.allow_concurrent_memtable_write = false;
  options.memtable_factory = std::move(factory);
  std::unique_ptr<rocksdb::DB> db;
  EXPECT_TRUE(rocksdb::DB::Open(options, "/db", OpenInto(&db)).ok());
  std::mt19937_64 random(MemtableSeed());
  std::vector<std::string> seen;
  for (uint64_t count = 0; count < 3000; ++count) {
    const std::unique_ptr<rocksdb::Iterator> it(db->NewIterator({}));
    const std::string key = MemtableKey(random, count);
    EXPECT_TRUE(db->Put({}, key, std::to_string(count)).ok());
    EXPECT_TRUE(db->Delete({}, MemtableKey(random, count)).ok());
    EXPECT_TRUE(count != 2000 || db->Flush({}).ok());
    (void)db->Get({}, MemtableKey(random, count), &seen.emplace_back("none"));
    if (count % 4 == 0) it->Seek(key);
    if (count % 4 == 1) it->SeekForPrev(key);
    if (count % 4 == 2) it->SeekToFirst();
    if (count % 4 == 3) it->SeekToLast();
    for (int steps = 0; steps < 4 && it->Valid(); ++steps) {
      seen.push_back(it->key().ToString() + it->value().ToString());
      random() % 2 == 0 ? it->Next() : it->Prev();
    }
  }
  return seen;
}

TEST(MemtableTest, ReadsAreThoseOfTheSkipList) {
  EXPECT_EQ(UseMemtable(NewMemtableFactory()),
            UseMemtable(std::make_shared<rocksdb::SkipListFactory>()))
      << "RAFTKV_SEED=" << MemtableSeed();
}

}  // namespace
}  // namespace raftkv::store
