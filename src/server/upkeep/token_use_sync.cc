#include "server/upkeep/token_use_sync.h"

#include <pthread.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <list>
#include <optional>
#include <sstream>
#include <utility>

#include "common/files/new_file.h"
#include "common/log.h"
#include "common/sealed_record.h"
#include "common/stop.h"
#include "raft.grpc.pb.h"
#include "server/net/peer_metadata.h"

namespace raftkv::server {
namespace {

// The file holds one byte for its version, the result of Tokens::EncodeUses, and a seal.
constexpr char kTokenUsesFile[] = "token-uses";
constexpr char kTokenUsesVersion = 1;
constexpr std::chrono::milliseconds kTokenSyncPeriodMax = std::chrono::seconds(5);

}  // namespace

TokenUseSync::TokenUseSync(Options options, Tokens* tokens)
    : options_(std::move(options)),
      tokens_(tokens),
      path_(options_.data_dir + "/" + kTokenUsesFile),
      period_(std::min(options_.token_ttl / 5, kTokenSyncPeriodMax)) {
  const std::ifstream file(path_, std::ios::binary);
  if (!file) return;
  std::ostringstream content;
  content << file.rdbuf();
  const std::string record = std::move(content).str();
  const std::optional<std::string_view> body = OpenSealed(kTokenUsesFile, record);
  if (body && body->starts_with(kTokenUsesVersion) && tokens_->AddUses(body->substr(1))) {
    saved_ = body->substr(1);
  } else {
    LogWarning("can't read {}, so some clients may have to log in again", path_);
    (void)std::remove(path_.c_str());
  }
}

void TokenUseSync::Start() {
  thread_ = std::jthread([this](const std::stop_token& stop) { Run(stop); });
}

void TokenUseSync::Stop() { thread_ = {}; }

void TokenUseSync::Run(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "token-uses");
  while (!stop.stop_requested()) {
    const auto next = std::chrono::steady_clock::now() + period_;
    if (options_.auth_is_on()) AskOtherMembers(stop);
    WaitForStop(stop, next - std::chrono::steady_clock::now());
    Save();
  }
}

// Asks all at once, so that a member that does not answer delays no other. Errors are not logged:
// the transport reports members that are down.
void TokenUseSync::AskOtherMembers(const std::stop_token& stop) {
  const auto deadline = std::chrono::system_clock::now() + period_;
  const auto ask = [&](NodeId id, const Url& url) {
    peer::v1::TokenUsesResponse response;
    const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel) {
      grpc::ClientContext context;
      AddPeerMetadata(&context, options_.cluster, options_.self, id, "");
      context.set_deadline(deadline);
      const std::stop_callback cancel(stop, [&context] { context.TryCancel(); });
      return peer::v1::Peer::Stub(channel).TokenUses(&context, {}, &response);
    };
    if (options_.dialer.CallPeer(url, /*is_repeatable=*/true, attempt).ok())
      tokens_->AddUses(response.uses());
  };
  std::list<std::jthread> calls;
  for (const auto& [id, url] : options_.other_members()) calls.emplace_back(ask, id, url);
}

// The file is not synced, so that Raft's log need not wait for it. The seal shows if a power failure
// has damaged it.
void TokenUseSync::Save() {
  std::string uses = tokens_->EncodeUses(Tokens::Clock::now());
  if (uses == saved_) return;
  std::string record = kTokenUsesVersion + uses;
  Seal(kTokenUsesFile, &record);
  NewFile file;
  const bool failed = !file.Create(path_ + ".new").ok() || !file.Write(record).ok() ||
                      !file.PublishUnsynced(path_).ok();
  if (failed && !save_failed_) {
    LogWarning("can't write {}, so some clients may have to log in again after a restart", path_);
  }
  save_failed_ = failed;
  if (!failed) saved_ = std::move(uses);
}

}  // namespace raftkv::server
