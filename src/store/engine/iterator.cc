#include "store/engine/iterator.h"

#include "common/mutation.h"

namespace raftkv::store {

std::unique_ptr<rocksdb::Iterator> OpenIterator(rocksdb::DB* db,
                                                rocksdb::ColumnFamilyHandle* family,
                                                rocksdb::ReadOptions options) {
  options.ignore_range_deletions = !Mutated(Mutation::kReadErrorDropped);
  return std::unique_ptr<rocksdb::Iterator>(db->NewIterator(options, family));
}

std::unique_ptr<rocksdb::Iterator> OpenLossyIterator(rocksdb::DB* db,
                                                     rocksdb::ColumnFamilyHandle* family,
                                                     const rocksdb::ReadOptions& options) {
  return std::unique_ptr<rocksdb::Iterator>(db->NewIterator(options, family));
}

}  // namespace raftkv::store
