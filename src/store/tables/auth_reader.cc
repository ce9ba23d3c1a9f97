#include "store/tables/auth_reader.h"

#include <memory>
#include <string>

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include "store/engine/iterator.h"
#include "store/engine/kv_kinds.h"

namespace raftkv::store {

StatusOr<AuthState> ReadAuthState(rocksdb::DB* db, const FamilyHandle& kv) {
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  const auto it = OpenIterator(db, kv.get(), options);
  AuthState state;
  for (const char kind : kRightsKinds) {
    for (it->Seek(std::string(1, kind)); it->Valid() && it->key()[0] == kind; it->Next()) {
      RAFTKV_RETURN_IF_ERROR(state.Load(it->key().ToStringView(), it->value().ToStringView()));
    }
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the users and roles"));
  }
  RAFTKV_RETURN_IF_ERROR(state.Finish());
  return state;
}

}  // namespace raftkv::store
