// The calls between machines. They go to addresses, where any member of any history may answer.
#include <algorithm>
#include <utility>

#include "common/errors/reason.h"
#include "server/replica/member_rules.h"
#include "server/snapshot/snapshot_sender.h"
#include "server/snapshot/snapshot_store.h"
#include "sim/host/host.h"
#include "sim/judges/history_judge.h"
#include "sim/judges/loss_judge.h"
#include "sim/network.h"
#include "start/rules.h"
#include "store/files/engine_files.h"

namespace raftkv::sim {
namespace {

// These three are as in raftkvd.
constexpr uint64_t kRefusedPauseUs = 5 * kSecond;
constexpr std::chrono::seconds kQuestionPatience(2);
constexpr std::chrono::seconds kHealPatience(8);

Status ErrNoResponse() { return {Code::kUnavailable, "no response"}; }
Status ErrOtherNode() { return {Code::kFailedPrecondition, "this is another node"}; }

}  // namespace

template <typename T>
server::Reply<T> Host::Call(Host* other, T refused, std::function<void(Respond<T>)> serve) {
  const server::Reply<T> reply(&process_->executor);
  const Respond<T> respond = [this, other, reply, epoch = epoch_](const T& result) {
    if (epoch == epoch_ && world_->network->Reaches(other, this))
      Later(world_->Latency(), std::bind_front(reply, result));
  };
  world_->At(world_->Latency(), [=, this] {
    if (other == nullptr || !world_->network->Reaches(this, other)) return;
    other->process_ ? other->Later(0, std::bind_front(serve, respond)) : respond(refused);
  });
  return reply;
}

// --- Raft -----------------------------------------------------------------------------------------

// As server::CallerCheck.
Status Host::CheckCaller(const start::Standing& caller) {
  const start::Admission admission = start::AdmitCaller(AsCaller(), caller);
  if (admission == start::Admission::kAdmitted) {
    if (!node.removed_members().contains(caller.member)) return Status::Ok();
    return {Code::kFailedPrecondition, "the caller was removed", Reason::kRemoved};
  }
  if (caller.knows_histories) process_->supervisor->OnRefusal();
  if (admission == start::Admission::kLeftOut) {
    return {Code::kFailedPrecondition, datadir::kLeftOutNote, Reason::kLeftOut};
  }
  return {Code::kFailedPrecondition, "history mismatch"};
}

// As server::Transport. Returns null unless the member answers at its address, and admits this one.
Host* Host::Connect(NodeId to) {
  const auto& known = node.core().membership().info;
  Host* const other =
      known.contains(to) ? world_->HostAt(known.at(to).peer_urls.front()) : process_->contacts[to];
  if (other == nullptr || !other->runs() || !world_->network->Reaches(this, other) ||
      world_->now() < process_->refused_until[to]) {
    return nullptr;
  }
  Status refusal = other->CheckCaller(AsCaller());
  if (refusal.ok() && other->node.id() != to) refusal = ErrOtherNode();
  if (refusal.ok()) {
    if (other->cluster() != cluster())
      throw Violation("histories mix: " + other->name_ + " admits " + name_);
    other->process_->contacts[node.id()] = this;
    return other;
  }
  process_->refused_until[to] = world_->now() + kRefusedPauseUs;
  Later(world_->Latency(), [this, refusal] {
    if (refusal.reason() != Reason::kRemoved) {
      return process_->supervisor->OnRefusal();
    }
    process_->end_reason = refusal.message();
    process_->supervisor->OnRemoved(refusal.message());
  });
  return nullptr;
}

void Host::Send(Packet packet) {
  if (Host* const other = Connect(packet.to)) world_->network->Send(this, other, std::move(packet));
}

// A snapshot is made after a while, and is on its way for a while. Either end may crash meanwhile.
void Host::SendSnapshot(NodeId to) {
  ++process_->snapshots_under_way;
  const auto report = [this, to, epoch = epoch_](Index last) {
    if (epoch != epoch_) return;
    Later(world_->Latency(), [this, to, last] {
      --process_->snapshots_under_way;
      if (!last.none()) ++process_->snapshots_delivered;
      node.Post([to, last](server::Replica& replica) { replica.OnSnapshotSent(to, last); });
    });
  };
  Later(world_->rng.Between(1, 300) * kMillisecond, [this, to, report] {
    Host* const other = node.leads() ? Connect(to) : nullptr;
    if (other == nullptr ||
        world_->Strikes(Fault::kMessageLoss, world_->plan().of(Fault::kMessageLoss)))
      return report({});
    StatusOr<std::vector<std::string>> chunks = MakeSnapshot();
    world_->Trace(name_ + " makes a snapshot for " + other->name_ + ": " +
                  chunks.status().ToString());
    RequireUnlessDamaged(chunks.status());
    if (chunks.status().code() == Code::kCorruption) {
      return Later(std::chrono::microseconds(server::kPauseAfterDamagedSnapshot).count(),
                   [report] { report({}); });
    }
    if (!chunks.ok()) return report({});
    world_->At(world_->rng.Between(1, 500) * kMillisecond,
               [other, report, epoch = other->epoch_, from = id(), term = leads_in(),
                is_sound = !HasDiskFault() && !truth_->is_rotten, chunks = *std::move(chunks)] {
                 StatusOr<Index> last = Index();
                 if (other->epoch_ == epoch)
                   other->Do([&] {
                     last = other->TakeSnapshot(from, term, chunks);
                     if (is_sound) other->RequireUnlessDamaged(last.status());
                   });
                 report(last.ok() ? *last : Index());
               });
  });
}

void Host::RequireUnlessDamaged(const Status& snapshot) const {
  if (snapshot.ok() || HasDiskFault() || truth_->is_rotten || truth_->had_read_error) return;
  throw Crashed(name_ + ": a snapshot fails on an intact disk: " + snapshot.ToString());
}

StatusOr<std::vector<std::string>> Host::MakeSnapshot() const {
  const std::string folder = flags.data_dir + "/" + server::kOutgoingSnapshotFolder;
  RAFTKV_ASSIGN_OR_RETURN(const auto source, server::StoreChunkSource(engine(), folder, state())());
  std::vector<std::string> chunks{std::to_string(source->id())};
  for (bool has_more = true; has_more;) {
    RAFTKV_ASSIGN_OR_RETURN(has_more, source->Next(&chunks.emplace_back()));
  }
  chunks.pop_back();
  return chunks;
}

StatusOr<Index> Host::TakeSnapshot(NodeId from, Term term, const std::vector<std::string>& chunks) {
  const std::string folder = flags.data_dir + "/" + server::kIncomingSnapshotFolder;
  RAFTKV_RETURN_IF_ERROR(store::RemoveTree(folder, node.env()));
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(node.env()->CreateDir(folder), "making a directory"));
  RAFTKV_ASSIGN_OR_RETURN(const auto sink,
                          server::StoreChunkSink(engine())(folder, std::stoull(chunks.front())));
  for (size_t i = 1; i < chunks.size(); ++i) RAFTKV_RETURN_IF_ERROR(sink->Add(chunks[i]));
  RAFTKV_ASSIGN_OR_RETURN(const raft::SnapshotMeta snapshot, sink->Finish());
  RAFTKV_RETURN_IF_ERROR(store::RemoveTree(folder, node.env()));
  ++world_->summary.snapshots;
  node.Post([=, this](server::Replica& replica) {
    if (!replica.OnSnapshotReady(from, term, snapshot)) (void)engine()->DropStagedKv(snapshot.id);
  });
  return snapshot.last.index;
}

StatusOr<server::HashKvAnswer> Host::AskHash(NodeId member, uint64_t revision, const ShouldStop&) {
  using Result = StatusOr<server::HashKvAnswer>;
  Host* const other = Connect(member);
  if (other == nullptr) return ErrNoResponse();
  world_->Count(Job::kComparison);
  const auto serve = [other, revision, epoch = other->epoch_](const Respond<Result>& respond) {
    if (other->epoch_ != epoch) return respond(ErrNoResponse());
    const auto hash = other->state()->HashAt(static_cast<int64_t>(revision), nullptr);
    if (!hash.ok() && hash.status().code() != Code::kOutOfRange) return respond(hash.status());
    respond(server::AnswerOf(hash.ok() ? *hash : store::KvStore::Hash(), other->applied()));
  };
  return Call<Result>(other, ErrNoResponse(), serve)
      .Wait(kQuestionPatience)
      .value_or(ErrNoResponse());
}

// --- Questions, as in server::RecoveryCalls -------------------------------------------------------

StatusOr<std::vector<start::Peer>> Host::Ask(const start::Questions& questions) {
  NoticeDatabase();
  witnesses_.clear();
  std::vector<start::Peer> peers;
  std::vector<server::Reply<start::Peer>> replies;
  for (const std::string& address : questions.urls) {
    Host* const other = world_->HostAt(address);
    if (other == nullptr) world_->Trace(name_ + " asks an unknown address: " + address);
    peers.push_back({.url = address, .failure = ErrNoResponse()});
    replies.push_back(Call<start::Peer>(
        other, peers.back(), std::bind_front(&Host::AnswerQuestions, other, this, questions)));
  }
  const auto deadline = process_->executor.Now() + kQuestionPatience;
  for (size_t i = 0; i < peers.size(); ++i)
    peers[i] = replies[i].Wait(deadline - process_->executor.Now()).value_or(peers[i]);
  if (runs()) return peers;
  // A start founds, joins, sets aside and recovers right after it has asked.
  if (truth_ && Record().has_go_on_alone()) world_->histories->OnRecovering(*truth_);
  CrashInStart(40, world_->rng.Percent(60) ? 30 : 250);
  return peers;
}

void Host::AnswerFounder(const Host& asker, NodeId meant, start::Peer* peer) {
  if (process_->founder == nullptr) return;
  const wal::FirstStartAnswer answer = process_->founder->Answer(asker.flags.id);
  if (!runs()) {
    peer->first_start = answer;
    peer->failure = Status::Ok();
    return;
  }
  peer->failure = CheckCaller({.member = asker.flags.id,
                               .history = {.cluster = asker.flags.cluster},
                               .knows_histories = false});
  if (peer->failure.ok() && meant != node.id() && answer.asker_directory != 0) {
    peer->failure = ErrOtherNode();
  }
  if (peer->failure.ok()) peer->first_start = answer;
}

void Host::AnswerQuestions(Host* asker, const start::Questions& questions,
                           const Respond<start::Peer>& respond) {
  start::Peer peer{.url = url(), .failure = runs() ? Status::Ok() : ErrNoResponse()};
  if (questions.founders.contains(url()))
    AnswerFounder(*asker, questions.founders.at(url()), &peer);
  if (!runs()) {
    if (process_->desk != nullptr) process_->desk->Tell(questions.request_at, &peer);
    return respond(peer);
  }
  const start::Peer told = process_->supervisor->Answer(questions.own, questions.request_at);
  peer.standing = told.standing;
  peer.request = told.request;
  peer.response = told.response;
  peer.clock_ahead_ms = (clock_ahead_us - asker->clock_ahead_us) / 1000;
  const auto finish = [this, asker, peer, respond](const Status& confirmed) {
    start::Peer whole = peer;
    if (confirmed.ok()) {
      whole.members = ListMembers();
      asker->witnesses_.push_back(cluster());
    } else if (whole.failure.ok()) {
      whole.failure = {Code::kUnavailable, "it has no majority"};
    }
    respond(whole);
  };
  if (node.core().leader().none()) return finish(ErrNoResponse());
  node.Post([this, finish](server::Replica& replica) {
    replica.Read({finish, process_->executor.Now() + kQuestionPatience / 2});
  });
}

std::vector<start::ClusterMember> Host::ListMembers() const {
  std::map<NodeId, std::string> names;
  for (const auto& member : node.store().Members()) names[NodeId(member.id())] = member.name();
  const Membership& members = node.core().membership();
  std::vector<start::ClusterMember> list;
  for (const auto& [id, info] : members.info) {
    list.push_back({id, names[id], info.peer_urls, members.IsLearner(id), !members.Contains(id)});
  }
  return list;
}

// --- Healing --------------------------------------------------------------------------------------

Status Host::AskToHeal(const start::Peer& cluster, const start::HealCall& call) {
  const start::Standing meant = cluster.standing.value_or(start::Standing());
  const auto listed = std::ranges::find(cluster.members, meant.leader, &start::ClusterMember::id);
  if (listed == cluster.members.end()) return ErrNoResponse();
  Host* const leader = world_->HostAt(listed->peer_urls.front());
  const auto serve = [leader, meant, call](const Respond<Status>& respond) {
    if (!leader->runs() || AreDifferent(meant.history, {}, leader->history(), leader->id()))
      return respond(ErrNoResponse());
    leader->AnswerHeal(call, respond);
  };
  const Status result =
      Call<Status>(leader, ErrNoResponse(), serve).Wait(kHealPatience).value_or(ErrNoResponse());
  world_->Trace(name_ + " has asked " + leader->name_ + " to heal it: " + result.ToString());
  if (result.ok()) world_->Count(Fault::kHeal);
  return result.ok() || result.code() == Code::kNotFound
             ? result
             : Status(Code::kUnavailable, result.message());
}

// As server::FrontEnds::Heal.
void Host::AnswerHeal(const start::HealCall& call, const Respond<Status>& respond) {
  const server::HealRequest request{call.peer_urls, call.fresh, call.was_left_out,
                                    data().recovered.former.left_behind, call.running_as};
  // The leader may compute a change that it then refuses, so only one that was made is checked.
  const auto computed = std::make_shared<std::pair<Membership, Membership>>();
  node.ChangeMembers(
      [request, computed](const server::ClusterView& view) {
        StatusOr<Membership> after = server::HealMember(view, request);
        if (after.ok()) *computed = {view.membership, *after};
        return after;
      },
      [this, request, computed, respond](const StatusOr<Membership>& result) {
        if (result.ok() || result.status().code() == Code::kOutcomeUnknown) {
          HistoryJudge::CheckHealing(computed->first, computed->second, request.fresh,
                                     request.running_as);
        }
        const bool was_done = result.status().code() == Code::kAlreadyExists &&
                              node.core().applied() >= node.core().config_index();
        respond(was_done ? Status::Ok() : result.status());
      },
      {.can_wait = request.running_as});
}

// As server::ClusterApi::Heal.
void Host::MemberHeal(Host* other) {
  world_->Trace("the operator runs member heal " + other->name_ + " at " + name_);
  world_->Count(Event::kMemberHeal);
  if (other->truth_) other->truth_->is_given_up = true;
  if (other->truth_ && other->truth_->cluster != cluster())
    world_->losses->GiveUpHistory(other->truth_->cluster);
  const start::Urls urls = other->flags.peer_urls;
  NodeId id(Random());
  for (const start::Standing& seen : process_->supervisor->ForeignNodesEverSeen()) {
    if (seen.peer_urls == urls) id = start::IdThatGivesUp(seen.history, Random());
  }
  // For a node that is neither listed nor seen, this is `member add`.
  Do([&] {
    node.ChangeMembers(
        [urls, id](const server::ClusterView& view) {
          return server::AdmitInPlace(view, urls, id);
        },
        [this](const StatusOr<Membership>& result) {
          world_->Trace("member heal: " + result.status().ToString());
        });
  });
}

}  // namespace raftkv::sim
