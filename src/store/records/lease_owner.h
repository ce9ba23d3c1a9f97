// Lets a grant say who asked for the lease, so that the leader can end leases in a fair order.
//
// The owner is a field of the command's body that LeaseGrantRequest does not declare, so versions that
// don't know it skip it. It is never stored in the applied state, and nothing but that order may
// depend on it.
#pragma once

#include <cstdint>

#include <google/protobuf/unknown_field_set.h>

#include "rpc.pb.h"

namespace raftkv::store {

// This is far from the numbers that etcd may use one day.
inline constexpr int kLeaseOwnerField = 2047;

// Also drops the undeclared fields that the client has sent, so that it can't name another owner.
inline void SetLeaseOwner(uint32_t owner, etcdserverpb::LeaseGrantRequest* request) {
  google::protobuf::UnknownFieldSet* const fields =
      etcdserverpb::LeaseGrantRequest::GetReflection()->MutableUnknownFields(request);
  fields->Clear();
  fields->AddFixed32(kLeaseOwnerField, owner);
}

// Returns 0 if the grant names no owner.
inline uint32_t LeaseOwnerOf(const etcdserverpb::LeaseGrantRequest& request) {
  const google::protobuf::UnknownFieldSet& fields =
      etcdserverpb::LeaseGrantRequest::GetReflection()->GetUnknownFields(request);
  if (fields.empty()) return 0;
  const google::protobuf::UnknownField& field = fields.field(0);
  const bool is_owner = field.number() == kLeaseOwnerField &&
                        field.type() == google::protobuf::UnknownField::TYPE_FIXED32;
  return is_owner ? field.fixed32() : 0;
}

}  // namespace raftkv::store
