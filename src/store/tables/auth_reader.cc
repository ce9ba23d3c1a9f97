#include "store/tables/auth_reader.h"

#include <memory>
#include <string>

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include "store/engine/iterator.h"
#include "store/engine/kv_kinds.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::store {

StatusOr<AuthState> ReadAuthState(rocksdb::DB* db, const FamilyHandle& kv) {
  AuthState state;
  for (const char kind : kRightsKinds) {
    const BoundedIterator it(db, kv.get(), std::string(1, static_cast<char>(kind + 1)));
    for (it->Seek(std::string(1, kind)); it->Valid(); it->Next()) {
      RAFTKV_RETURN_IF_ERROR(state.Load(it->key().ToStringView(), it->value().ToStringView()));
    }
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the users and roles"));
  }
  RAFTKV_RETURN_IF_ERROR(state.Finish());
  return state;
}

}  // namespace raftkv::store
