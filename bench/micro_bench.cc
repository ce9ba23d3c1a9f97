// What the parts of a put cost, each by itself: the client's call, the core without any I/O, entries as
// bytes, the log writer on this machine's disk beside a bare fdatasync, the applied state.
//
//   micro_bench [--benchmark_filter=...]   times, by Google Benchmark
//   micro_bench --count [NAME]             one pass of each, for bench/counts: prints operations done
//                                          and allocations made (operator new)
#include <benchmark/benchmark.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bench/unary_call.h"
#include "common/rng.h"
#include "raft/core.h"
#include "raft/log_reader.h"
#include "rpc/connection.h"
#include "rpc/event_loop.h"
#include "server/admission/request_shares.h"
#include "server/grpc/method_server.h"
#include "server/peer/peer_codec.h"
#include "store/snapshot/snapshot_check.h"
#include "store/store_harness.h"
#include "wal/entry_codec.h"
#include "wal/log_writer.h"
#include "wal/wal_testing.h"

namespace {
std::atomic<uint64_t> allocations{0};
thread_local bool counts_allocations = true;
}  // namespace

// Not inlined: gcc would take a free of what new returned for a mistake.
[[gnu::noinline]] void* operator new(size_t bytes) {
  if (counts_allocations) allocations.fetch_add(1, std::memory_order_relaxed);
  if (void* memory = std::malloc(bytes)) return memory;
  throw std::bad_alloc();
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, size_t) noexcept { std::free(memory); }

namespace raftkv {
namespace {

constexpr size_t kValueBytes = 256;
constexpr size_t kBatch = 64;  // what 64 clients put together

Payload SomePayload() { return std::make_shared<const std::string>(kValueBytes + 32, 'p'); }

// A workload: Step does so many operations.
class Work {
 public:
  virtual ~Work() = default;
  virtual uint64_t Step() = 0;
};

// A leader of three and the answers that it gets: a batch is proposed, sent, synced, answered by
// both followers, applied.
class CoreWork : public Work, public raft::LogReader {
 public:
  CoreWork() {
    raft::Options options;
    options.id = NodeId(1);
    options.defer_commit = true;
    raft::PersistentState state;
    state.membership.voters = {NodeId(1), NodeId(2), NodeId(3)};
    state.first = Index(1);
    core_ = std::make_unique<raft::Core>(options, state, *this, Rng(1));
    core_->Campaign();
    for (const bool pre_vote : {true, false}) {
      CarryOut();
      core_->Step({NodeId(2), NodeId(1), core_->term() + (pre_vote ? 1 : 0),
                   raft::VoteResponse{.pre_vote = pre_vote, .granted = true}});
    }
    CarryOut();
    if (core_->role() != raft::Role::kLeader) std::abort();
    Acknowledge();
    payloads_.assign(kBatch, SomePayload());
  }

  uint64_t Step() override {
    if (!core_->Propose(payloads_).ok()) std::abort();
    CarryOut();
    Acknowledge();
    if (core_->commit() != core_->last_index()) std::abort();
    return kBatch;
  }

 private:
  Status Read(Index, Index, uint64_t, std::vector<Entry>*) const override { std::abort(); }

  void CarryOut() {
    while (core_->HasOutput()) {
      raft::Output output = core_->TakeOutput();
      benchmark::DoNotOptimize(output.send.data());
      if (output.append) core_->OnAppended(output.append->seq);
      if (output.apply) core_->OnApplied(output.apply->entries.back().index);
    }
  }
  void Acknowledge() {
    for (const uint64_t follower : {2, 3}) {
      core_->Step({NodeId(follower), NodeId(1), core_->term(),
                   raft::AppendResponse{.match = core_->last_index(), .run = 1}});
    }
    CarryOut();
  }

  std::unique_ptr<raft::Core> core_;
  std::vector<Payload> payloads_;
};

class EntryCodecWork : public Work {
 public:
  uint64_t Step() override {
    const std::string record = wal::EncodeEntry(entry_);
    if (!wal::DecodeEntry(entry_.index, record).ok()) std::abort();
    return 1;
  }

 private:
  const Entry entry_{Index(7), Term(3), EntryKind::kCommand, SomePayload()};
};

// An append of a batch, as a frame, as bytes, and back.
class PeerCodecWork : public Work {
 public:
  PeerCodecWork() {
    raft::AppendRequest request{{Index(100), Term(3)}, Index(90), {}, {Index(100), Term(3)}};
    for (uint64_t i = 0; i < kBatch; ++i) {
      request.entries.push_back({Index(101 + i), Term(3), EntryKind::kCommand, SomePayload()});
    }
    message_ = {NodeId(1), NodeId(2), Term(3), std::move(request)};
  }

  uint64_t Step() override {
    EncodedMessage sent;
    server::EncodeMessage(message_, &sent);
    peer::v1::FrameBatch received;
    if (!sent.rest.empty() || !received.ParseFromString(sent.head)) std::abort();
    if (!server::DecodeMessage(NodeId(1), NodeId(2), received.mutable_frames(0)).ok()) std::abort();
    return kBatch;
  }

 private:
  raft::Message message_;
};

// The applied state with some keys, in tables and in the memtable.
class StoreWork : public Work {
 public:
  StoreWork() {
    while (index_ < kKeys) ApplyPuts(/*existing=*/false);
    if (!node_.engine().FlushKv().ok()) std::abort();
  }

 protected:
  static constexpr uint64_t kKeys = 2'000;

  static std::string Key(uint64_t n) {
    char key[24];
    std::snprintf(key, sizeof(key), "%016llu", static_cast<unsigned long long>(n));
    return key;
  }
  std::string KnownKey() { return Key(rng_.Below(kKeys)); }

  uint64_t ApplyPuts(bool existing) {
    std::vector<Entry> entries;
    for (size_t i = 0; i < kBatch; ++i) {
      const std::string key = existing ? KnownKey() : Key(index_);
      entries.push_back(
          store::MakeEntry(Index(++index_), store::CommandType::kPut, store::PutOf(key, value_)));
    }
    std::vector<store::ApplyResult> results;
    node_.store().Apply(entries, &results);
    return kBatch;
  }

  const std::string value_ = std::string(kValueBytes, 'v');
  Rng rng_{1};
  uint64_t index_ = 0;
  store::TestNode node_;
};

class PutNewWork : public StoreWork {
  uint64_t Step() override { return ApplyPuts(/*existing=*/false); }
};

class PutExistingWork : public StoreWork {
  uint64_t Step() override { return ApplyPuts(/*existing=*/true); }
};

// "If it is at this version, put": what a lock or a counter does.
class TxnWork : public StoreWork {
  uint64_t Step() override {
    const std::string key = KnownKey();
    etcdserverpb::TxnRequest txn;
    auto* compare = txn.add_compare();
    compare->set_key(key);
    compare->set_target(etcdserverpb::Compare::VERSION);
    compare->set_result(etcdserverpb::Compare::GREATER);
    compare->set_version(0);
    *txn.add_success()->mutable_request_put() = store::PutOf(key, value_);
    const Entry entry = store::MakeEntry(Index(++index_), store::CommandType::kTxn, txn);
    std::vector<store::ApplyResult> results;
    node_.store().Apply(std::span(&entry, 1), &results);
    return 1;
  }
};

class GetWork : public StoreWork {
  uint64_t Step() override {
    if (!node_.Get(KnownKey()).ok()) std::abort();
    return 1;
  }
};

// Of keys written since the start, so that where they are is remembered.
class GetInMemoryWork : public StoreWork {
  uint64_t Step() override {
    etcdserverpb::RangeRequest request;
    request.set_key(KnownKey());
    if (node_.store().GetInMemory(request)) return 1;
    if (!node_.store().Range(request).ok()) std::abort();  // its block is in the cache from now on
    return 1;
  }
};

// What the receiver of a backup or a snapshot checks, for each value of 3 KB.
class SnapshotCheckWork : public Work {
 public:
  SnapshotCheckWork() {
    store::TestNode node;
    for (size_t i = 0; i < kBatch; ++i) node.Put(std::to_string(i), std::string(3000, 'v'));
    chunks_ = store::ChunksOf(&node, /*id=*/1);
  }
  uint64_t Step() override {
    store::SnapshotCheck check(/*id=*/1);
    check.SkipDigest();
    for (const std::string& chunk : chunks_) {
      if (!check.Add(chunk, nullptr).ok()) std::abort();
    }
    return check.keys();
  }

 private:
  std::vector<std::string> chunks_;
};

class RangeWork : public StoreWork {
  uint64_t Step() override {
    const uint64_t from = rng_.Below(kKeys - 100);
    const auto found = node_.GetRange(Key(from), Key(from + 100));
    if (!found.ok() || found->kvs_size() != 100) std::abort();
    return 1;
  }
};

// Calls of one client, a batch at a time, which the event loop serves as in raftkvd. What the client
// does is not counted.
class ServedWork : public StoreWork, public bench::UnaryCall::Caller {
 public:
  explicit ServedWork(std::string_view path)
      : methods_{{{path, server::CallClass::kRead},
                  /*streams=*/false,
                  [this](auto* call) { Serve(call); }}},
        server_(std::make_unique<server::MethodServer>(methods_, &loop_,
                                                       /*message_bytes_max=*/1 << 20)) {
    int sockets[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, sockets) != 0)
      std::abort();
    loop_.Start();
    server_->Take(rpc::Accepted::Plain(sockets[0]));
    socket_ = sockets[1];
    connection_.emplace(rpc::ByteStreams(nullptr).Make(socket_, /*is_tls=*/false),
                        rpc::Connection::Options{.side = rpc::Connection::Side::kClient});
  }
  ~ServedWork() override {
    server_.reset();
    loop_.Stop();
    connection_.reset();
    close(socket_);
  }

  uint64_t Step() override;
  void CallBatch() {
    std::vector<std::unique_ptr<bench::UnaryCall>> calls;
    for (size_t i = 0; i < kBatch; ++i) {
      const std::unique_ptr<google::protobuf::Message> request = NextRequest();
      calls.push_back(std::make_unique<bench::UnaryCall>(methods_[0].path, *request, this));
      if (!connection_->Call(calls.back().get(), methods_[0].path, "localhost", {})) std::abort();
      calls.back()->SendRequest();
    }
    open_ = kBatch;
    while (open_ > 0) {
      if (!connection_->Send()) std::abort();
      pollfd wait{socket_, POLLIN, 0};
      poll(&wait, 1, -1);
      if (!connection_->Receive()) std::abort();
    }
    for (const auto& call : calls) {
      if (call->code() != rpc::kOkCode) std::abort();
    }
  }

 protected:
  virtual std::unique_ptr<google::protobuf::Message> NextRequest() = 0;
  virtual void Serve(server::ServerCall* call) = 0;
  // Has the call recorded for its client and its prefix, as a node does.
  template <typename Request>
  void Trace(server::ServerCall* call, const Request& request, server::Phase wait,
             server::Phase work) {
    call->trace.Begin(&recorder_, methods_[0].path, call->timer.start());
    call->trace.SetRequest(request);
    call->trace.Enter(wait);
    call->trace.Enter(work);
  }

 private:
  void OnCallEnd() override { --open_; }

  server::ActivityRecorder recorder_{server::SlowLimits()};
  const server::Methods methods_;
  rpc::EventLoop loop_;
  std::unique_ptr<server::MethodServer> server_;
  int socket_ = -1;
  std::optional<rpc::Connection> connection_;
  size_t open_ = 0;
};

// Only the call itself: the rest of a put is counted above and below.
class ServedPutWork : public ServedWork {
 public:
  ServedPutWork() : ServedWork("/etcdserverpb.KV/Put") {}

 private:
  std::unique_ptr<google::protobuf::Message> NextRequest() override {
    return std::make_unique<etcdserverpb::PutRequest>(store::PutOf(KnownKey(), value_));
  }
  void Serve(server::ServerCall* call) override {
    etcdserverpb::PutRequest request;
    if (!call->Read(&request) || request.value() != value_) std::abort();
    Trace(call, request, server::Phase::kCommit, server::Phase::kApply);
    etcdserverpb::PutResponse response;
    response.mutable_header()->set_revision(++revision_);
    call->Finish(Status::Ok(), &response);
  }

  int64_t revision_ = 0;
};

class ServedGetWork : public ServedWork {
 public:
  ServedGetWork() : ServedWork("/etcdserverpb.KV/Range") {
    // Their blocks are in the cache from now on.
    for (uint64_t i = 0; i < kKeys; ++i) {
      if (!node_.Get(Key(i)).ok()) std::abort();
    }
  }

 private:
  std::unique_ptr<google::protobuf::Message> NextRequest() override {
    auto request = std::make_unique<etcdserverpb::RangeRequest>();
    request->set_key(KnownKey());
    return request;
  }
  void Serve(server::ServerCall* call) override {
    etcdserverpb::RangeRequest request;
    if (!call->Read(&request)) std::abort();
    Trace(call, request, server::Phase::kReadIndex, server::Phase::kRead);
    auto found = node_.store().GetInMemory(request);
    if (!found || !found->ok() || (*found)->count() != 1) std::abort();
    call->Finish(Status::Ok(), &**found);
  }
};

// What fair shares cost a write that does not have to wait.
class AdmissionWork : public Work {
 public:
  AdmissionWork() { write_.command = *SomePayload(); }

  uint64_t Step() override {
    using server::RequestShares;
    std::array<RequestShares::Ticket, kBatch> tickets;
    for (size_t i = 0; i < kBatch; ++i) {
      ++write_.id;
      const server::Claim claim{.holder = {.client = 1, .connection = i}};
      const auto ticket = shares_.AdmitWrite(RequestShares::TakeMemory(&memory_, claim, write_));
      if (!ticket || !shares_.BeginOrKeep(*ticket, &write_, now_)) std::abort();
      tickets.at(i) = *ticket;
    }
    now_ += std::chrono::milliseconds(1);
    for (const auto& ticket : tickets) shares_.EndWrite(ticket, /*has_failed=*/false, now_);
    return kBatch;
  }

 private:
  MemoryBudget memory_;
  server::RequestShares shares_{{}, std::chrono::seconds(7), &memory_};
  server::ReplicaWrite write_;
  server::RequestShares::Time now_;
};

// A log with nothing in it.
class LogWork : public Work {
 public:
  LogWork() {
    if (!wal::BootstrapNode(dir_.Sub("db")).ok()) std::abort();
    auto engine = wal::ScanAndOpen(dir_.Sub("db"));
    if (!engine.ok()) std::abort();
    engine_ = *std::move(engine);
    log_ = std::make_unique<wal::LogStore>(engine_.get());
    if (!log_->Recover().ok()) std::abort();
    if (!log_->RestoreHardState({.term = Term(1)}).ok()) std::abort();
    store::StopCountingOnThisThread();  // as the log writer's thread does
  }

 protected:
  raft::AppendTask NextTask() {
    raft::AppendTask task;
    for (size_t i = 0; i < kBatch; ++i) {
      task.entries.push_back({Index(++last_), Term(1), EntryKind::kCommand, payload_});
    }
    task.last = {Index(last_), Term(1)};
    return task;
  }

 private:
  wal::TempDir dir_;
  const Payload payload_ = SomePayload();
  uint64_t last_ = 0;

 protected:
  std::unique_ptr<store::Engine> engine_;
  std::unique_ptr<wal::LogStore> log_;
};

// What the log writer's thread does with a batch, on this thread, without the sync.
class LogAppendWork : public LogWork {
 public:
  uint64_t Step() override {
    const raft::AppendTask task = NextTask();
    if (!log_->AddToBatch(task, &batch_).ok()) std::abort();
    if (!engine_->db()->Write(rocksdb::WriteOptions(), &batch_).ok()) std::abort();
    batch_.Clear();
    return kBatch;
  }

 private:
  rocksdb::WriteBatch batch_;
};

// The log writer with a batch always under way and the next waiting, as under load.
class LogWriterWork : public LogWork {
 public:
  LogWriterWork() {
    writer_ = std::make_unique<wal::LogWriter>(
        engine_.get(), log_.get(), /*fence=*/nullptr,
        [this](std::span<raft::AppendTask> tasks) {
          durable_.fetch_add(tasks.size());
          durable_.notify_all();
        },
        /*on_sync=*/nullptr);
  }

  uint64_t Step() override {
    raft::AppendTask task = NextTask();
    task.seq = ++submitted_;
    writer_->Submit(std::move(task));
    for (uint64_t done = durable_; done + 1 < submitted_; done = durable_) durable_.wait(done);
    return kBatch;
  }
  uint64_t syncs() const { return writer_->stats().syncs; }

 private:
  uint64_t submitted_ = 0;
  std::atomic<uint64_t> durable_{0};
  std::unique_ptr<wal::LogWriter> writer_;
};

// --- Times ------------------------------------------------------------------------------------

template <typename T>
void Time(benchmark::State& state) {
  T typed;
  Work& work = typed;
  uint64_t operations = 0;
  for (auto _ : state) operations += work.Step();
  state.SetItemsProcessed(static_cast<int64_t>(operations));
}
BENCHMARK(Time<CoreWork>)->Name("core: entries replicated by a leader of three");
BENCHMARK(Time<EntryCodecWork>)->Name("entry to bytes and back");
BENCHMARK(Time<PeerCodecWork>)->Name("entries of an append to bytes and back");
BENCHMARK(Time<PutNewWork>)->Name("apply: put a new key");
BENCHMARK(Time<PutExistingWork>)->Name("apply: put a key that exists");
BENCHMARK(Time<TxnWork>)->Name("apply: compare and put");
BENCHMARK(Time<GetWork>)->Name("get a key");
BENCHMARK(Time<GetInMemoryWork>)->Name("get a key from memory");
BENCHMARK(Time<ServedPutWork>)->Name("the call of a put, from client to server and back");
BENCHMARK(Time<ServedGetWork>)->Name("the call of a get from memory, and the get");
BENCHMARK(Time<RangeWork>)->Name("range of 100 keys");

void TimeLogWriter(benchmark::State& state) {
  LogWriterWork work;
  const uint64_t syncs = work.syncs();
  uint64_t entries = 0;
  for (auto _ : state) entries += work.Step();
  state.SetItemsProcessed(static_cast<int64_t>(entries));
  const double done = static_cast<double>(work.syncs() - syncs);
  state.counters["syncs"] = benchmark::Counter(done, benchmark::Counter::kIsRate);
}
BENCHMARK(TimeLogWriter)->Name("log writer: batches of 64 entries")->UseRealTime();

// The floor below the log writer: as many bytes appended to a file and synced.
void TimeBareSync(benchmark::State& state) {
  const wal::TempDir dir;
  const int file = open(dir.Sub("file").c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0600);
  if (file < 0) std::abort();
  const std::string bytes(kBatch * (kValueBytes + 64), 'b');
  for (auto _ : state) {
    if (write(file, bytes.data(), bytes.size()) < 0 || fdatasync(file) != 0) std::abort();
  }
  close(file);
  state.SetItemsProcessed(state.iterations() * static_cast<int64_t>(kBatch));
}
BENCHMARK(TimeBareSync)->Name("bare fdatasync of as many bytes")->UseRealTime();

// --- Counts -----------------------------------------------------------------------------------

template <typename T>
std::unique_ptr<Work> Make() {
  return std::make_unique<T>();
}

const std::map<std::string, std::function<std::unique_ptr<Work>()>> kCounted = {
    {"admission", Make<AdmissionWork>},
    {"core", Make<CoreWork>},
    {"entry_codec", Make<EntryCodecWork>},
    {"log_append", Make<LogAppendWork>},
    {"peer_codec", Make<PeerCodecWork>},
    {"put_new", Make<PutNewWork>},
    {"put_existing", Make<PutExistingWork>},
    {"txn", Make<TxnWork>},
    {"get", Make<GetWork>},
    {"get_in_memory", Make<GetInMemoryWork>},
    {"range_100", Make<RangeWork>},
    {"served_put", Make<ServedPutWork>},
    {"served_get", Make<ServedGetWork>},
    {"snapshot_check", Make<SnapshotCheckWork>},
};

}  // namespace

// callgrind collects inside this function alone (bench/counts).
extern "C" [[gnu::noinline]] void RaftkvCounted(Work* work, uint64_t operations, uint64_t* done) {
  while (*done < operations) *done += work->Step();
}

// callgrind does not collect inside this function. It mistakes names for each other that begin alike.
extern "C" [[gnu::noinline]] void UncountedCalls(ServedWork* work) {
  counts_allocations = false;
  work->CallBatch();
  counts_allocations = true;
}

namespace {

uint64_t ServedWork::Step() {
  UncountedCalls(this);
  return kBatch;
}

int Count(const std::string& only) {
  for (const auto& [name, make] : kCounted) {
    if (!only.empty() && name != only) continue;
    const auto work = make();
    uint64_t done = 0;
    RaftkvCounted(work.get(), kBatch, &done);  // caches are warm, pools have grown
    done = 0;
    const uint64_t before = allocations;
    RaftkvCounted(work.get(), 10 * kBatch, &done);
    std::printf("%s operations=%llu allocations=%llu\n", name.c_str(),
                static_cast<unsigned long long>(done),
                static_cast<unsigned long long>(allocations - before));
  }
  return 0;
}

}  // namespace
}  // namespace raftkv

int main(int argc, char** argv) {
  if (argc >= 2 && std::strcmp(argv[1], "--count") == 0) {
    return raftkv::Count(argc > 2 ? argv[2] : "");
  }
  benchmark::Initialize(&argc, argv);
  if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 2;
  benchmark::RunSpecifiedBenchmarks();
  return 0;
}
