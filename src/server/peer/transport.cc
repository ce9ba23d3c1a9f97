#include "server/peer/transport.h"

#include <algorithm>

#include "common/errors/reason.h"
#include "common/events/events.h"
#include "common/log_pause.h"
#include "server/peer/peer_codec.h"
#include "server/peer/peer_link.h"

namespace raftkv::server {
namespace {

// Nodes that are no members and have contacted us: addresses that are remembered, and links kept.
// There is rarely one (a leader we have not heard of); the bounds are against a misled crowd.
constexpr size_t kContactsMax = 64;
constexpr size_t kContactLinksMax = 8;

std::vector<Url> ParseUrls(const std::vector<std::string>& texts) {
  std::vector<Url> urls;
  for (const std::string& text : texts) {
    // They were checked when the member was added; what can't be parsed can't be reached.
    if (auto url = ParseUrl(text); url.ok()) urls.push_back(*std::move(url));
  }
  return urls;
}

std::string LinkName(NodeId id, const std::map<NodeId, MemberOptions>& initial_cluster) {
  const auto it = initial_cluster.find(id);
  return it == initial_cluster.end() ? fmt::format("{:x}", id.value()) : it->second.name;
}

}  // namespace

Transport::Transport(const PeerCluster& cluster, NodeId self,
                     const std::vector<MemberOptions>& initial_cluster, rpc::EventLoop* loop,
                     std::string advertise_url, OnRefused on_refused,
                     const tls::CertificateFiles* certificates)
    : cluster_(cluster),
      self_(self),
      loop_(loop),
      advertise_url_(std::move(advertise_url)),
      on_refused_(std::move(on_refused)),
      certificates_(certificates) {
  for (const MemberOptions& member : initial_cluster) {
    initial_cluster_[member.id] = member;
    if (member.id != self) OpenLink(member.id, member.peer_urls(), /*member=*/true);
  }
}

Transport::~Transport() { Stop(); }

void Transport::Stop() {
  std::vector<std::shared_ptr<PeerLink>> links;
  {
    std::lock_guard lock(mutex_);
    stopped_ = true;
    while (!links_.empty()) CloseLink(links_.begin()->first);
    links.swap(ending_);
  }
  for (const auto& link : links) link->WaitUntilEnded();
}

void Transport::SetMembers(const Membership& membership) {
  std::lock_guard lock(mutex_);
  if (stopped_) return;
  std::set<NodeId> members = membership.All();
  members.erase(self_);
  // A former member's link stays as a contact's: the configuration may not be committed yet, and
  // may even be rolled back; and a leader that removes itself needs our answers until it is (thesis
  // 4.2.2). Nobody reconnects such a link once it is not used any more.
  for (auto& [id, entry] : links_) {
    if (!entry.member || members.contains(id)) continue;
    entry.member = false;
    contacts_[id] = entry.link->url();
  }

  for (const NodeId id : members) {
    std::vector<Url> urls;
    if (const auto it = membership.info.find(id); it != membership.info.end()) {
      urls = ParseUrls(it->second.peer_urls);
    }
    if (const auto it = initial_cluster_.find(id); urls.empty() && it != initial_cluster_.end()) {
      urls = it->second.peer_urls();
    }
    if (const auto it = contacts_.find(id); urls.empty() && it != contacts_.end()) {
      urls = {it->second};
    }
    if (urls.empty()) continue;  // until it contacts us
    if (const auto it = links_.find(id); it != links_.end()) {
      it->second.member = true;
      if (it->second.link->urls() == urls) continue;
      LogEvent(EventKind::kNetwork, LogLevel::kInfo, "peer has a new address peer={} address={}",
               LinkName(id, initial_cluster_), urls[0].HostPort());
      CloseLink(id);
    }
    OpenLink(id, std::move(urls), /*member=*/true);
  }
}

void Transport::AddContact(NodeId from, const std::string& url) {
  const auto parsed = ParseUrl(url);
  if (!parsed.ok() || from == self_) return;
  std::lock_guard lock(mutex_);
  if (stopped_) return;
  if (!contacts_.contains(from) && contacts_.size() >= kContactsMax) {
    contacts_.erase(contacts_.begin());
  }
  contacts_[from] = *parsed;
  const auto it = links_.find(from);
  if (it == links_.end() || it->second.member) return;
  if (it->second.link->urls() != std::vector<Url>{*parsed}) CloseLink(from);
}

std::optional<Url> Transport::AddressOf(NodeId id) const {
  std::lock_guard lock(mutex_);
  if (const auto it = links_.find(id); it != links_.end()) return it->second.link->url();
  if (const auto it = contacts_.find(id); it != contacts_.end()) return it->second;
  return std::nullopt;
}

std::vector<Url> Transport::AddressesOf(NodeId id) const {
  std::lock_guard lock(mutex_);
  const auto it = links_.find(id);
  return it == links_.end() ? std::vector<Url>() : it->second.link->urls();
}

// --- Links; under mutex_ ------------------------------------------------------------------------

void Transport::OpenLink(NodeId id, std::vector<Url> urls, bool member) {
  PeerLinkOptions options{
      cluster_,        self_,          id,    LinkName(id, initial_cluster_),
      std::move(urls), advertise_url_, loop_, std::bind_front(&Transport::ReportRefusal, this),
      certificates_};
  auto prompt = std::make_shared<PeerLink>(options);
  options.is_bulk = true;
  options.on_refused = [](const Status&) {};  // the prompt link is refused too
  links_[id] = {std::move(prompt), std::make_shared<PeerLink>(std::move(options)), member, ++uses_};
}

// A link that was cancelled stays in ending_ until its last callback has come, as that may call us.
void Transport::CloseLink(NodeId id) {
  const auto it = links_.find(id);
  std::erase_if(ending_, [](const auto& link) { return link->has_ended(); });
  for (const auto& link : {it->second.link, it->second.bulk}) {
    link->Cancel();
    dropped_before_ += link->dropped();
    ending_.push_back(link);
  }
  links_.erase(it);
}

Transport::LinkEntry* Transport::FindOrOpen(NodeId id) {
  auto it = links_.find(id);
  if (it == links_.end()) {
    const auto contact = contacts_.find(id);
    if (stopped_ || contact == contacts_.end()) return nullptr;
    CloseLeastUsedContact();
    OpenLink(id, {contact->second}, /*member=*/false);
    it = links_.find(id);
  }
  it->second.last_use = ++uses_;
  return &it->second;
}

void Transport::LinkEntry::DropEntries() {
  if (!std::exchange(appended, Index()).none()) bulk->DropBacklog();
}

// On a thin link, entries can wait for minutes. The peer will reject them if their term is over, or
// if Raft has gone back to earlier ones, which were lost.
void Transport::DropOutdatedEntries(const raft::Message& message, LinkEntry* entry) {
  // The term of a pre-vote may never begin.
  const bool is_vote = std::holds_alternative<raft::VoteRequest>(message.body) ||
                       std::holds_alternative<raft::VoteResponse>(message.body);
  if (message.term > term_ && !is_vote) {
    term_ = message.term;
    for (auto& [id, each] : links_) each.DropEntries();
  }
  if (const auto* append = std::get_if<raft::AppendRequest>(&message.body)) {
    if (append->previous.index < entry->appended) entry->DropEntries();
    entry->appended = append->previous.index + append->entries.size();
  }
}

void Transport::CloseLeastUsedContact() {
  size_t contacts = 0;
  auto oldest = links_.end();
  for (auto it = links_.begin(); it != links_.end(); ++it) {
    if (it->second.member) continue;
    ++contacts;
    if (oldest == links_.end() || it->second.last_use < oldest->second.last_use) oldest = it;
  }
  if (contacts >= kContactLinksMax) CloseLink(oldest->first);
}

void Transport::ReportRefusal(const Status& refusal) {
  if (refusal.reason() == Reason::kRemoved && removed_reported_.exchange(true)) return;
  if (on_refused_) on_refused_(refusal);
}

// --- Sending ------------------------------------------------------------------------------------

void Transport::Send(std::span<const raft::Message> messages) {
  // Grouped by addressee: a link gets one batch however many messages there are.
  std::map<NodeId, LinkEntry> peers;
  {
    std::lock_guard lock(mutex_);
    for (const raft::Message& message : messages) {
      LinkEntry* const entry = FindOrOpen(message.to);
      if (entry == nullptr) continue;
      DropOutdatedEntries(message, entry);
      peers.try_emplace(message.to, *entry);
    }
  }
  for (const auto& [id, links] : peers) {
    EncodedMessage bulk;
    EncodedMessage prompt;
    size_t bulk_frames = 0;
    size_t prompt_frames = 0;
    for (const raft::Message& message : messages) {
      if (message.to != id) continue;
      // Also one without entries: the follower would reject it if it overtook others.
      const bool is_append = std::holds_alternative<raft::AppendRequest>(message.body);
      EncodeMessage(message, is_append ? &bulk : &prompt);
      ++(is_append ? bulk_frames : prompt_frames);
    }
    if (bulk_frames > 0) links.bulk->Send(bulk, bulk_frames, /*need_stream=*/false);
    if (prompt_frames > 0) SendPromptly(links, prompt, prompt_frames, /*need_stream=*/false);
  }
}

Transport::LinkEntry Transport::LinksTo(NodeId id) {
  std::lock_guard lock(mutex_);
  const LinkEntry* const entry = FindOrOpen(id);
  return entry == nullptr ? LinkEntry() : *entry;
}

void Transport::SendPromptly(const LinkEntry& links, const EncodedMessage& batch, size_t frames,
                             bool need_stream) {
  if (links.link == nullptr) return;
  // The links share their fate. Otherwise heartbeats would keep a leader in office whose entries
  // reach nobody, and nobody would notice.
  if (links.bulk->KeepOpen() && links.link->IsSettled() && !links.link->KeepOpen()) {
    static auto* const pause = new LogPause;
    if (pause->Over()) {
      LogEvent(
          EventKind::kNetwork, LogLevel::kWarning,
          "entries and writes don't reach the peer at {}, so it counts as cut off. If it runs, "
          "check firewalls and the MTU",
          links.bulk->url().HostPort());
    }
    return;
  }
  links.link->Send(batch, frames, need_stream);
}

void Transport::SendFrame(NodeId to, const peer::v1::Frame& frame) {
  EncodedMessage batch;
  EncodeFrame(frame, &batch);
  SendPromptly(LinksTo(to), batch, /*frames=*/1, /*need_stream=*/false);
}

void Transport::SendNotes(NodeId to, const peer::v1::Notes& notes) {
  peer::v1::FrameBatch batch;
  *batch.mutable_notes() = notes;
  SendPromptly(LinksTo(to), {batch.SerializeAsString(), {}}, /*frames=*/1, /*need_stream=*/true);
}

bool Transport::Forward(NodeId leader, std::vector<std::string> payloads, Term bound_to) {
  EncodedMessage batch;
  EncodeForward(std::move(payloads), &batch, bound_to);
  std::shared_ptr<PeerLink> bulk;
  {
    std::lock_guard lock(mutex_);
    LinkEntry* const entry = FindOrOpen(leader);
    if (entry == nullptr) return false;
    entry
        ->DropEntries();  // This node's term is over. Later, the writes would be dropped with them.
    bulk = entry->bulk;
  }
  return bulk->Send(batch, /*frames=*/1, /*need_stream=*/true);
}

uint64_t Transport::dropped() const {
  std::lock_guard lock(mutex_);
  uint64_t total = dropped_before_;
  for (const auto& [id, entry] : links_) total += entry.link->dropped() + entry.bulk->dropped();
  return total;
}

std::map<NodeId, LinkStats> Transport::StatsOfMembers() const {
  std::lock_guard lock(mutex_);
  std::map<NodeId, LinkStats> stats;
  for (const auto& [id, entry] : links_) {
    if (!entry.member) continue;
    LinkStats& both = stats[id] = entry.link->stats();
    const LinkStats bulk = entry.bulk->stats();
    both.send_failures += bulk.send_failures;
    both.sent_bytes += bulk.sent_bytes;
    both.last_confirmed = std::max(both.last_confirmed, bulk.last_confirmed);
  }
  return stats;
}

std::set<NodeId> Transport::LinkedContacts() const {
  std::lock_guard lock(mutex_);
  std::set<NodeId> contacts;
  for (const auto& [id, entry] : links_) {
    if (!entry.member) contacts.insert(id);
  }
  return contacts;
}

}  // namespace raftkv::server
