#include "store/tables/member_reader.h"

#include <string>
#include <string_view>

#include "store/records/member.h"
#include "store/records/mvcc.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::store {

StatusOr<std::vector<etcdserverpb::Member>> ReadMembers(rocksdb::DB* db, const FamilyHandle& kv) {
  const BoundedIterator it(db, kv.get(), std::string(1, kMemberKind + 1));
  std::vector<etcdserverpb::Member> members;
  for (it->Seek(std::string(1, kMemberKind)); it->Valid(); it->Next()) {
    RAFTKV_ASSIGN_OR_RETURN(
        const std::string_view bytes,
        DecodeMemberRecord(it->key().ToStringView(), it->value().ToStringView()));
    if (!members.emplace_back().ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return Status(Code::kCorruption, "kv: the record under key \"" +
                                           Printable(it->key().ToStringView()) +
                                           "\" holds no member");
    }
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the members"));
  return members;
}

}  // namespace raftkv::store
