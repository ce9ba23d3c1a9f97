// Encodes and decodes the records that the engine itself keeps in raft_meta.
//
//   identity   0 u8 record version (1)  1 u32 format version  5 u64 cluster id  13 u64 node id
//              21 varint length, node name, then u32 seal (common/sealed_record.h)
//   kv_family  0 u8 record version (1)  1 u64 id  9 u32 seal
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/engine/engine.h"

namespace raftkv::store {

// The records' names in raft_meta. They are stored on disk, so never change them.
inline constexpr std::string_view kIdentityKey = "identity";
inline constexpr std::string_view kKvFamilyKey = "kv_family";

std::string EncodeIdentity(const NodeIdentity& identity);

// Decodes the identity record. Returns kCorruption when the record is damaged. Returns
// kFailedPrecondition when the directory's format is newer than kFormatVersion; only the version
// and the seal have been checked then.
StatusOr<NodeIdentity> DecodeIdentity(std::string_view record);

// Encodes the record that makes the column family "kv.<id>" the applied state; without such a
// record, "kv" is the applied state. `id` must not be 0.
std::string EncodeKvFamily(uint64_t id);
// Returns the id in a kv_family record. Fails as DecodeIdentity does.
StatusOr<uint64_t> DecodeKvFamily(std::string_view record);

}  // namespace raftkv::store
