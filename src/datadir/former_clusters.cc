#include "datadir/former_clusters.h"

#include <optional>

#include "common/coding.h"
#include "common/membership_codec.h"
#include "common/sealed_record.h"
#include "wal/keys.h"

namespace raftkv::datadir {
namespace {

constexpr char kFormerClustersVersion = 1;

}  // namespace

std::string EncodeFormerClusters(const FormerClusters& former) {
  std::string record(1, kFormerClustersVersion);
  AppendLengthPrefixed(&record, EncodeMembership(former.left_behind));
  for (const ClusterId id : former.ids) AppendLittleEndian64(&record, id.value());
  Seal(wal::kFormerClustersKey, &record);
  return record;
}

StatusOr<FormerClusters> DecodeFormerClusters(std::string_view record) {
  const Status damaged(Code::kCorruption, "the record of former clusters is damaged");
  std::optional<std::string_view> body = OpenSealed(wal::kFormerClustersKey, record);
  uint8_t version = 0;
  std::string_view members;
  if (!body || !ConsumeByte(&*body, &version)) return damaged;
  if (version != kFormerClustersVersion) {
    return Status(Code::kFailedPrecondition, "a newer raftkv wrote this directory: run that one");
  }
  if (!ConsumeLengthPrefixed(&*body, &members)) return damaged;
  FormerClusters former;
  RAFTKV_ASSIGN_OR_RETURN(former.left_behind, DecodeMembership(members));
  for (uint64_t id = 0; !body->empty(); former.ids.insert(ClusterId(id))) {
    if (!ConsumeLittleEndian64(&*body, &id)) return damaged;
  }
  return former;
}

StatusOr<FormerClusters> ReadFormerClusters(store::Engine* engine) {
  std::string record;
  const auto status = engine->db()->Get({}, engine->raft_meta(), wal::kFormerClustersKey, &record);
  if (status.IsNotFound()) return FormerClusters();
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(status, "reading the record of former clusters"));
  return DecodeFormerClusters(record);
}

}  // namespace raftkv::datadir
