#include "store/engine/memtable.h"

#include <memory>
#include <new>

#include "store/engine/entry_list.h"

namespace raftkv::store {
namespace {

class EntryIterator : public rocksdb::MemTableRep::Iterator {
 public:
  explicit EntryIterator(const EntryList* list) : list_(list) {}

  bool Valid() const override { return entry_ != nullptr; }
  const char* key() const override { return entry_->contents(); }
  void Next() override {
    entry_ = entry_->next();
    if (entry_ != nullptr) __builtin_prefetch(entry_->next());
  }
  void Prev() override { entry_ = list_->Find(entry_->key()).before; }
  void Seek(const rocksdb::Slice& internal_key, const char* contents) override {
    entry_ = list_->Find(KeyOf(internal_key, contents)).at_or_after;
  }
  void SeekForPrev(const rocksdb::Slice& internal_key, const char* contents) override {
    const EntryList::Key wanted = KeyOf(internal_key, contents);
    const auto [before, after] = list_->Find(wanted);
    entry_ = after == nullptr || wanted < after->key() ? before : after;
  }
  void SeekToFirst() override { entry_ = list_->First(); }
  void SeekToLast() override { entry_ = list_->Last(); }

 private:
  static EntryList::Key KeyOf(const rocksdb::Slice& internal_key, const char* contents) {
    return contents != nullptr ? EntryList::KeyOf(contents)
                               : EntryList::Key::Of(internal_key.ToStringView());
  }

  const EntryList* const list_;
  const EntryList::Entry* entry_ = nullptr;
};

// RocksDB's public headers don't define Allocator and LookupKey. Only the functions that a MemTableRep
// inherits can use them, so this empty one lends those functions.
class Inherited final : public rocksdb::MemTableRep {
 public:
  static void* AllocateAligned(rocksdb::Allocator* allocator, size_t bytes) {
    size_t room = bytes + alignof(void*) - 1;
    char* memory = nullptr;
    void* begin = Inherited(allocator, /*list=*/nullptr).Allocate(room, &memory);
    return std::align(alignof(void*), bytes, begin, room);
  }

  Inherited(rocksdb::Allocator* allocator, const EntryList* list)
      : MemTableRep(allocator), iterator_(list) {}

 private:
  // The inherited Get never deletes its iterator. Should a later version do so, nothing is freed.
  struct LentIterator final : EntryIterator {
    using EntryIterator::EntryIterator;
    static void* operator new(size_t) = delete;
    static void operator delete(void* /*memory*/) {}
  };

  Iterator* GetIterator(rocksdb::Arena* /*arena*/) override { return &iterator_; }
  void Insert(rocksdb::KeyHandle /*handle*/) override {}
  bool Contains(const char* /*contents*/) const override { return false; }
  size_t ApproximateMemoryUsage() override { return 0; }

  LentIterator iterator_;
};

class Memtable final : public rocksdb::MemTableRep {
 public:
  explicit Memtable(rocksdb::Allocator* allocator)
      : MemTableRep(allocator),
        list_([allocator](size_t bytes) { return Inherited::AllocateAligned(allocator, bytes); }) {}

  rocksdb::KeyHandle Allocate(size_t bytes, char** contents) override {
    EntryList::Entry* const entry = list_.NewEntry(bytes);
    *contents = entry->contents();
    return entry;
  }
  void Insert(rocksdb::KeyHandle handle) override { InsertKey(handle); }
  bool InsertKey(rocksdb::KeyHandle handle) override {
    return list_.Insert(static_cast<EntryList::Entry*>(handle));
  }
  bool Contains(const char* contents) const override {
    const EntryList::Key key = EntryList::KeyOf(contents);
    const EntryList::Entry* const found = list_.Find(key).at_or_after;
    return found != nullptr && !(key < found->key());
  }
  void Get(const rocksdb::LookupKey& key, void* argument,
           bool (*visit)(void* argument, const char* contents)) override {
    Inherited(allocator_, &list_).Get(key, argument, visit);
  }
  size_t ApproximateMemoryUsage() override { return 0; }  // beyond what the allocator counts

  Iterator* GetIterator(rocksdb::Arena* arena) override {
    if (arena == nullptr) return new EntryIterator(&list_);
    // Allocator is the only base class of Arena.
    auto* const allocator = reinterpret_cast<rocksdb::Allocator*>(arena);
    return new (Inherited::AllocateAligned(allocator, sizeof(EntryIterator))) EntryIterator(&list_);
  }

 private:
  EntryList list_;
};

// In the OPTIONS file it appears as RocksDB's own class, so that ldb can read the file.
class MemtableFactory final : public rocksdb::SkipListFactory {
 public:
  using SkipListFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator& /*compare*/,
                                          rocksdb::Allocator* allocator,
                                          const rocksdb::SliceTransform* /*prefix*/,
                                          rocksdb::Logger* /*logger*/) override {
    return new Memtable(allocator);
  }
  bool IsInsertConcurrentlySupported() const override { return false; }
};

}  // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> NewMemtableFactory() {
  return std::make_shared<MemtableFactory>();
}

}  // namespace raftkv::store
