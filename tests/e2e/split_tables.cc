// Rewrites a stopped node's applied state and log as several tables of one level each, as a large
// node has them. Prints each table's family, name, and where its data blocks end.
// Usage: split_tables DB_DIRECTORY
#include <iostream>

#include "store/engine/engine.h"
#include "store/table_layout.h"

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: split_tables DB_DIRECTORY\n";
    return 2;
  }
  raftkv::store::EngineOptions options;
  options.path = argv[1];
  const auto engine = raftkv::store::Engine::Open(options);
  if (!engine.ok()) {
    std::cerr << engine.status() << "\n";
    return 1;
  }
  rocksdb::DB* const db = (*engine)->db();
  for (auto* family : {(*engine)->kv().get(), (*engine)->raft_log()}) {
    const int last_level = db->NumberLevels(family) - 1;
    for (const auto& table : raftkv::store::MergeIntoSmallTables(db, family, last_level, 70'000)) {
      std::cout << family->GetName() << " " << table.name << " " << table.data_bytes << "\n";
    }
  }
  return 0;
}
