// Reads protobuf by a descriptor set that the user gives.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor_database.h>
#include <google/protobuf/dynamic_message.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "decode/tree.h"

namespace raftkv::decode {

class DescribedType {
 public:
  // `set` is a FileDescriptorSet. `name` may be empty if that has only one message.
  static StatusOr<std::unique_ptr<DescribedType>> Find(const std::string& set, std::string name);

  // Returns nothing if `bytes` are no such message. The tree is incomplete if the budget is spent.
  std::optional<Tree> Read(std::string_view bytes, Budget* budget) const;

 private:
  google::protobuf::SimpleDescriptorDatabase files_;
  google::protobuf::DescriptorPool pool_{&files_};
  google::protobuf::DynamicMessageFactory factory_;
  const google::protobuf::Message* prototype_ = nullptr;
};

}  // namespace raftkv::decode
