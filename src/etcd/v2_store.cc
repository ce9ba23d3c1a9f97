#include "etcd/v2_store.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <vector>

#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include "common/crc32c.h"
#include "etcd/input_file.h"

namespace raftkv::etcd {
namespace {

constexpr uint64_t kSnapFileBytesMax = 256 << 20;

// Clients' keys are below /1. The rest is etcd's own.
std::set<std::string> V2KeysIn(const nlohmann::json& store) {
  std::set<std::string> keys;
  if (!store.contains("Root")) return keys;
  for (std::vector<const nlohmann::json*> nodes{&store["Root"]}; !nodes.empty();) {
    const nlohmann::json& node = *nodes.back();
    nodes.pop_back();
    if (node.contains("Children") && node["Children"].is_object()) {
      for (const nlohmann::json& child : node["Children"]) nodes.push_back(&child);
    } else if (node.contains("Path") && node["Path"].is_string()) {
      const auto path = node["Path"].get<std::string>();
      if (path.starts_with("/1/")) keys.insert(path);
    }
  }
  return keys;
}

}  // namespace

StatusOr<std::string> ReadV2Store(const std::string& directory, const LogPosition& position) {
  const std::string path = fmt::format("{}/{:016x}-{:016x}.snap", directory, position.term.value(),
                                       position.index.value());
  std::error_code error;
  if (!std::filesystem::exists(path, error)) return std::string();
  RAFTKV_ASSIGN_OR_RETURN(const auto file, InputFile::Open(path));
  std::string bytes;
  RAFTKV_RETURN_IF_ERROR(file->Read(0, std::min(file->size(), kSnapFileBytesMax), &bytes));
  pb::SnapFile snap;
  pb::SnapData data;
  if (!snap.ParseFromString(bytes) || snap.crc() != Crc32c(snap.data()) ||
      !data.ParseFromString(snap.data())) {
    return file->Damaged("its checksum is wrong");
  }
  return data.v2_store();
}

StatusOr<size_t> CountV2Keys(const std::string& directory, const Log& log) {
  RAFTKV_ASSIGN_OR_RETURN(const std::string text, ReadV2Store(directory, log.snapshot));
  std::set<std::string> keys = V2KeysIn(nlohmann::json::parse(text, nullptr, false));
  for (const auto& [index, request] : log.v2_requests) {
    if (index <= log.snapshot.index) continue;
    const std::string& path = request.path();
    if (request.method() == "DELETE") {
      keys.erase(path);
      // '0' follows '/', so this is everything in the folder.
      if (request.is_recursive())
        keys.erase(keys.lower_bound(path + "/"), keys.lower_bound(path + "0"));
    } else if (request.method() == "PUT" && !request.is_folder()) {
      keys.insert(path);
    } else if (request.method() == "POST" && !request.is_folder()) {
      keys.insert(path + "/" + std::to_string(index.value()));  // etcd makes up a name
    }
  }
  return keys.size();
}

}  // namespace raftkv::etcd
