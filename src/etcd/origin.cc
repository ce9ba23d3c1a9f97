#include "etcd/origin.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <tuple>

#include <fmt/core.h>

#include "common/sealed_record.h"
#include "etcd/input_file.h"
#include "store/files/engine_files.h"

namespace raftkv::etcd {
namespace {

// Names may be missing, because they are published later.
std::map<uint64_t, std::string> ConfigurationOf(const pb::Origin& origin) {
  std::map<uint64_t, std::string> configuration;
  for (pb::Member member : origin.members()) {
    member.clear_name();
    configuration[member.id()] = member.SerializeAsString();
  }
  return configuration;
}

Status ErrOriginsDiffer(const pb::Origin& a, const pb::Origin& b, const std::string& how) {
  return {Code::kFailedPrecondition,
          fmt::format("the members {} (revision {}) and {} (revision {}) {}",
                      NameOfMember(a, a.member()), a.revision(), NameOfMember(b, b.member()),
                      b.revision(), how)};
}

}  // namespace

StatusOr<std::optional<pb::Origin>> ReadOrigin(const std::string& path) {
  constexpr uint64_t kBytesMax = 4 << 20;
  std::error_code error;
  if (!std::filesystem::exists(path, error)) return std::optional<pb::Origin>();
  RAFTKV_ASSIGN_OR_RETURN(const auto file, InputFile::Open(path));
  std::string bytes;
  RAFTKV_RETURN_IF_ERROR(file->Read(0, std::min(file->size(), kBytesMax), &bytes));
  const std::optional<std::string_view> body = OpenSealed(kOriginFile, bytes);
  pb::Origin origin;
  if (!body || !origin.ParseFromString(std::string(*body))) {
    return file->Damaged("its checksum is wrong");
  }
  return std::optional(origin);
}

Status WriteOrigin(const std::string& path, const pb::Origin& origin) {
  std::string bytes = origin.SerializeAsString();
  Seal(kOriginFile, &bytes);
  return store::ReplaceFile(path, bytes);
}

StatusOr<pb::Origin> ChooseOrigin(std::span<const pb::Origin> origins) {
  const auto position = [](const pb::Origin& origin) {
    return std::pair(origin.last_term(), origin.last_index());
  };
  const pb::Origin& newest = *std::ranges::max_element(origins, {}, [&](const pb::Origin& origin) {
    return std::pair(position(origin), origin.member());
  });
  // A leader's term is known to the majority that has elected it.
  const auto knows_term = [&](const pb::Origin& origin) {
    return origin.term() >= newest.last_term();
  };
  const bool was_elected = 2 * std::ranges::count_if(origins, knows_term) > std::ssize(origins);
  for (const pb::Origin& a : origins) {
    if ((!was_elected && !knows_term(a)) || a.stored_revision() > newest.revision()) {
      return ErrOriginsDiffer(
          a, newest,
          "have different histories, as if only some members were restored from "
          "a snapshot. Restore all from the same one");
    }
    if (ConfigurationOf(a) != ConfigurationOf(newest)) {
      return ErrOriginsDiffer(
          a, newest,
          "disagree on who the members are. Start etcd on all members, and stop "
          "it when they have caught up");
    }
    for (const pb::Origin& b : origins) {
      // Within one term, a longer log continues a shorter one.
      const bool b_continues_a = a.last_term() == b.last_term() && a.last_index() <= b.last_index();
      const bool is_same_log = position(a) == position(b);
      if ((is_same_log && a.keys_digest() != b.keys_digest()) ||
          (b_continues_a && a.revision() > b.revision())) {
        return ErrOriginsDiffer(
            a, b,
            "have different data after the same entries of etcd's log. They were "
            "restored from different snapshots, or one is damaged. Compare them "
            "with 'raftkv-dump diff', and restore all from one snapshot");
      }
    }
  }
  return newest;
}

std::string NameOfMember(const pb::Origin& origin, uint64_t id) {
  const auto member = std::ranges::find(origin.members(), id, &pb::Member::id);
  const bool has_name = member != origin.members().end() && !member->name().empty();
  return has_name ? member->name() : fmt::format("{:x}", id);
}

}  // namespace raftkv::etcd
