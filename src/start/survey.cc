#include "start/survey.h"

#include <algorithm>
#include <tuple>

#include "raft/quorum.h"
#include "start/rules.h"

namespace raftkv::start {

bool Side::Has(const Peer& node) const { return std::ranges::contains(nodes, &node); }

std::vector<std::string> Side::Names() const {
  std::vector<std::string> names;
  names.reserve(nodes.size());
  for (const Peer* node : nodes) names.push_back(NameOf(*node));
  std::ranges::sort(names);
  return names;
}

const Standing* UsableData(const Peer& node) {
  if (node.standing) return &*node.standing;
  if (!node.waiting || !node.waiting->data) return nullptr;
  const Contents contents = node.waiting->contents;
  return contents == Contents::kSound || contents == Contents::kDamaged ? &*node.waiting->data
                                                                        : nullptr;
}

std::string NameOf(const Peer& node) {
  if (node.standing && !node.standing->name.empty()) return node.standing->name;
  return node.waiting ? node.waiting->name : node.url;
}

const Urls& OwnUrlsOf(const Peer& node) {
  static const Urls none;
  if (node.standing) return node.standing->peer_urls;
  return node.waiting ? node.waiting->peer_urls : none;
}

bool IsBetterSurvivor(const Standing& a, const Standing& b) {
  // A member that has just joined is intact, but has nothing.
  return std::tuple(!a.last.index.none(), !a.is_damaged, a.last.term, a.last.index, b.member) >
         std::tuple(!b.last.index.none(), !b.is_damaged, b.last.term, b.last.index, a.member);
}

const backup::Series* FindLaterHistory(const Survey& survey, const Standing& data) {
  if (!survey.backups || !survey.backups->ok()) return nullptr;
  const std::vector<backup::Series>& all = **survey.backups;
  std::set<HistoryId> line{data.history.id};
  for (const HistoryBranch& branch : data.history.ancestors) line.insert(branch.id);
  // A copy that is tried out at other addresses has replaced nothing.
  const std::set<std::string> owned =
      backup::OwnedBy({data.membership, data.member, data.peer_urls}, all);
  for (const backup::Series& series : all) {
    if (!owned.contains(series.name)) continue;
    const auto has_seen_it = [&](const backup::Series& own) {
      const auto seen = own.label.known.find(series.name);
      return own.id() == data.history.id && seen != own.label.known.end() && seen->second > 0;
    };
    const auto is_shared = [&line](const HistoryBranch& branch) {
      return line.contains(branch.id);
    };
    const auto has_replaced_it = [&](const backup::Series& own) {
      return own.id() == data.history.id && series.label.known.contains(own.name);
    };
    const bool is_related = std::ranges::any_of(series.label.history.ancestors, is_shared) ||
                            std::ranges::any_of(all, has_replaced_it);
    if (is_related && !line.contains(series.id()) && std::ranges::none_of(all, has_seen_it))
      return &series;
  }
  return nullptr;
}

std::vector<Side> FindSides(const Survey& survey) {
  std::vector<Side> sides;
  for (const Peer& node : survey.nodes) {
    const Standing* const data = UsableData(node);
    if (data == nullptr) continue;
    // A short log fits both sides of a fork, so it must not join them.
    auto side = std::ranges::find_if(sides, [data](const Side& each) {
      return std::ranges::none_of(each.nodes, [data](const Peer* other) {
        return HoldsOtherHistory(*UsableData(*other), *data) ||
               UsableData(*other)->is_contradicted != data->is_contradicted;
      });
    });
    if (side == sides.end()) side = sides.emplace(side);
    side->nodes.push_back(&node);
    if (side->best == nullptr || IsBetterSurvivor(*data, *UsableData(*side->best)))
      side->best = &node;
    if (node.has_majority() && (side->witness == nullptr || data->leader == data->member))
      side->witness = &node;
  }
  return sides;
}

bool MayElect(const Side& side) {
  const Membership& members = UsableData(*side.best)->membership;
  return !members.voters.empty() && raft::HasQuorum(members, [&side](NodeId id) {
    return std::ranges::any_of(side.nodes, [id](const Peer* node) {
      return node->standing && node->standing->member == id && !node->standing->is_contradicted;
    });
  });
}

Urls SilentMembers(const Survey& survey, const Side& side) {
  const Membership& members = UsableData(side.witness ? *side.witness : *side.best)->membership;
  Urls silent;
  for (const NodeId id : members.All()) {
    const Urls& urls = members.InfoOf(id).peer_urls;
    const auto is_it = [&](const Peer& node) {
      return (side.Has(node) && UsableData(node)->member == id) ||
             (Responds(node) && (ShareUrl(urls, {node.url}) || ShareUrl(urls, OwnUrlsOf(node))));
    };
    if (!urls.empty() && std::ranges::none_of(survey.nodes, is_it)) silent.push_back(urls.front());
  }
  return silent;
}

}  // namespace raftkv::start
