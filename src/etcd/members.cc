#include "etcd/members.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include "common/url.h"
#include "etcd/buckets.h"
#include "etcd/v2_store.h"

namespace raftkv::etcd {
namespace {

using nlohmann::json;

NodeId IdFromHex(std::string_view digits) {
  uint64_t id = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), id, 16);
  return NodeId(id);
}

// Returns a part of a JSON document, or null if there is none.
const json& PartOf(const json& whole, std::initializer_list<const char*> path) {
  static const json kNothing;
  const json* part = &whole;
  for (const char* name : path) {
    const auto found = part->find(name);
    if (found == part->end()) return kNothing;
    part = &*found;
  }
  return *part;
}

json ParseJson(std::string_view text) { return json::parse(text, nullptr, false); }

std::string TextOf(const json& text) { return text.is_string() ? text.get<std::string>() : ""; }

pb::Member MemberOf(NodeId id, const json& attributes) {
  pb::Member member;
  member.set_id(id.value());
  member.set_name(TextOf(PartOf(attributes, {"name"})));
  member.set_is_learner(PartOf(attributes, {"isLearner"}) == true);
  for (const json& url : PartOf(attributes, {"peerURLs"})) member.add_peer_urls(TextOf(url));
  return member;
}

StatusOr<Members> MembersInDatabase(const Database& database) {
  Members members;
  RAFTKV_RETURN_IF_ERROR(
      database.bolt().ForEach(kMembersBucket, [&](const BoltReader::Record& record) {
        const NodeId id = IdFromHex(record.key);
        members.present[id] = MemberOf(id, ParseJson(record.value));
        return Status::Ok();
      }));
  RAFTKV_RETURN_IF_ERROR(
      database.bolt().ForEach(kRemovedBucket, [&](const BoltReader::Record& record) {
        members.removed.insert(IdFromHex(record.key));
        return Status::Ok();
      }));
  return members;
}

// Reads them from the v2 store in a file TERM-INDEX.snap. Returns none if there is no such file.
StatusOr<Members> MembersInSnapFile(const std::string& directory, const LogPosition& position) {
  RAFTKV_ASSIGN_OR_RETURN(const std::string text, ReadV2Store(directory, position));
  const json store = ParseJson(text);
  const json& cluster = PartOf(store, {"Root", "Children", "0", "Children"});
  const auto value = [](const json& node, const char* name) {
    return ParseJson(TextOf(PartOf(node, {"Children", name, "Value"})));
  };
  Members members;
  for (const auto& [digits, node] : PartOf(cluster, {"members", "Children"}).items()) {
    const NodeId id = IdFromHex(digits);
    members.present[id] = MemberOf(id, value(node, "raftAttributes"));
    members.present[id].set_name(TextOf(PartOf(value(node, "attributes"), {"name"})));
  }
  for (const auto& [digits, node] : PartOf(cluster, {"removed_members", "Children"}).items()) {
    members.removed.insert(IdFromHex(digits));
  }
  return members;
}

bool HasUrlOfAnother(const Members& members, const pb::Member& member) {
  return std::ranges::any_of(members.present, [&member](const auto& other) {
    return other.second.id() != member.id() &&
           std::ranges::find_first_of(other.second.peer_urls(), member.peer_urls()) !=
               other.second.peer_urls().end();
  });
}

// The log also has the changes that etcd refused, so this applies etcd's rules.
void ApplyMemberChange(const pb::MemberChange& change, Members* members) {
  const NodeId id(change.member());
  const json attributes = ParseJson(change.json());
  const pb::Member member = MemberOf(id, attributes);
  const auto known = members->present.find(id);
  const bool is_known = known != members->present.end();
  if (members->removed.contains(id)) return;
  if (change.type() == pb::MemberChange::REMOVE) {
    if (members->present.erase(id) > 0) members->removed.insert(id);
  } else if (PartOf(attributes, {"isPromote"}) == true) {
    if (is_known) known->second.set_is_learner(false);
  } else if (HasUrlOfAnother(*members, member)) {
    return;
  } else if (change.type() == pb::MemberChange::UPDATE) {
    if (is_known) *known->second.mutable_peer_urls() = member.peer_urls();
  } else {
    members->present.emplace(id, member);
  }
}

}  // namespace

// Up to etcd 3.5 the database is not to be trusted in this: a restore by 3.4 leaves the former
// cluster's members there. So it is used only if nothing else is left.
StatusOr<Members> ReadMembers(const std::string& snap_directory, const Database& database,
                              const Log& log) {
  RAFTKV_ASSIGN_OR_RETURN(const Members stored, MembersInDatabase(database));
  RAFTKV_ASSIGN_OR_RETURN(Members members, MembersInSnapFile(snap_directory, log.snapshot));
  Index known_to = log.snapshot.index;
  if (known_to > Index() && members.present.empty()) {
    members = stored;
    known_to = database.facts().applied_index;
  }
  for (const pb::Entry& entry : log.entries) {
    if (entry.type() == pb::Entry::REQUEST || Index(entry.index()) <= known_to) continue;
    pb::MemberChange change;
    if (entry.type() != pb::Entry::MEMBER_CHANGE || !change.ParseFromString(entry.data())) {
      return Status(Code::kCorruption, "entry " + std::to_string(entry.index()) +
                                           " of etcd's log is an unknown change of members");
    }
    // Whether there were too many learners depended on a flag.
    const bool was_refused = change.type() == pb::MemberChange::ADD_LEARNER &&
                             Index(entry.index()) <= database.facts().applied_index &&
                             !stored.present.contains(NodeId(change.member()));
    if (!was_refused) ApplyMemberChange(change, &members);
  }
  // Members publish their names later, by requests.
  for (auto& [id, member] : members.present) {
    if (member.name().empty() && stored.present.contains(id)) {
      member.set_name(stored.present.at(id).name());
    }
  }
  return members;
}

StatusOr<Membership> MembershipOf(const Members& members) {
  Membership membership;
  membership.removed = members.removed;
  for (const auto& [id, member] : members.present) {
    const std::string which = fmt::format("etcd's member {:x}", id.value());
    if (id.none() || member.peer_urls().empty()) {
      return Status(Code::kCorruption, which + " has no peer URL");
    }
    (member.is_learner() ? membership.learners : membership.voters).insert(id);
    for (const std::string& text : member.peer_urls()) {
      const StatusOr<Url> url = ParseListenUrl(text);
      if (!url.ok()) {
        return Status(Code::kFailedPrecondition, which + ": " + url.status().message() +
                                                     "; change it with 'etcdctl member update'");
      }
      membership.info[id].peer_urls.push_back(url->ToString());
    }
  }
  return membership;
}

}  // namespace raftkv::etcd
