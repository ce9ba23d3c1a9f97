#include "store/tables/auth_reader.h"

#include <functional>

#include "store/engine/kv_kinds.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::store {

StatusOr<AuthState> ReadAuthState(rocksdb::DB* db, const FamilyHandle& kv) {
  AuthState state;
  const auto load = std::bind_front(&AuthState::Load, &state);
  for (const char kind : kRightsKinds)
    RAFTKV_RETURN_IF_ERROR(ForEachOfKind(db, kv.get(), kind, "kv: read the users and roles", load));
  RAFTKV_RETURN_IF_ERROR(state.Finish());
  return state;
}

}  // namespace raftkv::store
