#include "store/engine/added_tables.h"

#include <cstdlib>
#include <memory>
#include <string>

#include "store/engine/engine_options.h"

namespace raftkv::store {
namespace {

class SequenceNote : public rocksdb::TablePropertiesCollector {
 public:
  explicit SequenceNote(uint64_t sequence) : sequence_(sequence) {}

  const char* Name() const override { return kSequenceProperty; }
  rocksdb::Status AddUserKey(const rocksdb::Slice& /*key*/, const rocksdb::Slice& /*value*/,
                             rocksdb::EntryType /*type*/, rocksdb::SequenceNumber /*sequence*/,
                             uint64_t /*file_size*/) override {
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    properties->merge(GetReadableProperties());
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override {
    return {{kSequenceProperty, std::to_string(sequence_)}};
  }

 private:
  const uint64_t sequence_;
};

class SequenceNoteFactory : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit SequenceNoteFactory(uint64_t sequence) : sequence_(sequence) {}

  const char* Name() const override { return kSequenceProperty; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context /*context*/) override {
    return new SequenceNote(sequence_);
  }

 private:
  const uint64_t sequence_;
};

}  // namespace

rocksdb::Options AddedTableOptions(rocksdb::Env* env, uint64_t sequence) {
  rocksdb::Options options = StagedTableOptions(env);
  // All later writes wait while the table is made, and it is merged soon.
  options.bottommost_compression = rocksdb::kLZ4Compression;
  options.table_properties_collector_factories.push_back(
      std::make_shared<SequenceNoteFactory>(sequence));
  return options;
}

}  // namespace raftkv::store
