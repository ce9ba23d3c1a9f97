#include "sim/judges/fork_judge.h"
#include <fmt/core.h>

namespace raftkv::sim {

ForkJudge::Keys ForkJudge::KeysOf(Host* host) {
  const SimEnv::Scope scope(host->node.env());
  etcdserverpb::RangeRequest all;
  all.set_key("0");
  all.set_range_end("z");
  all.set_keys_only(true);
  const auto found = host->node.store().Range(all);
  if (!found.ok())
    throw Crashed(host->name() + " can't list its keys: " + found.status().message());
  Keys keys;
  for (const mvccpb::KeyValue& kv : found->kvs()) keys.insert(kv.key());
  return keys;
}

void ForkJudge::CheckHas(Host* host, const Keys& keys, const char* what) {
  if (keys.empty()) return;
  const Keys own = KeysOf(host);
  for (const std::string& key : keys) {
    if (!own.contains(key))
      throw Violation(fmt::format("{} lacks the key {}, {}", host->name(), key, what));
  }
}

void ForkJudge::KeepWriting() {
  Host* const host = hosts_.Any(&world_->rng);
  if (is_writing_ && host->runs() && host->node.serves()) Put(host);
  world_->At(world_->rng.Below(400 * kMillisecond), [this] { KeepWriting(); });
}

void ForkJudge::Put(Host* host) {
  etcdserverpb::PutRequest put;
  put.set_key(fmt::format("site{}/{:08}", host->site(), world_->NewId()));
  put.set_value("v");
  const auto judge = [this, host, key = put.key(), floor = floor_,
                      epoch = host->epoch()](const Answer& answer) {
    if (!answer.status.ok() || host->epoch() != epoch) return;
    world_->Trace(
        fmt::format("{} acknowledges {} at revision {}", host->name(), key, answer.revision));
    ++world_->summary.acknowledged;
    last_key_ = key;
    if (answer.revision <= floor.revision) {
      throw Violation(fmt::format("{} gives out revision {}, but the backup had reached {}",
                                  host->name(), answer.revision, floor.revision));
    }
    CheckHas(host, floor.keys, "which is in the backup, but takes writes");
    ReadAtOthers(*host, key);
  };
  host->cluster()->requests.Call(host, kPutCall, put, judge);
}

// Whoever follows the same leader must see the write.
void ForkJudge::ReadAtOthers(const Host& writer, const std::string& key) {
  Host* const host = hosts_.Any(&world_->rng);
  const auto leadership = [](const Host& of) {
    return std::tuple(of.history_id(), of.node.core().leader(), of.node.core().term());
  };
  hosts_.On(host, 0, [=, of_writer = leadership(writer)] {
    host->node.ReadBarrier([=](const Status& confirmed) {
      if (confirmed.ok() && leadership(*host) == of_writer)
        CheckHas(host, {key}, "in a linearizable read after its write");
    });
  });
}

}  // namespace raftkv::sim
