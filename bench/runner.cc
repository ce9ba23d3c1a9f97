#include "bench/runner.h"

#include <algorithm>
#include <cstdio>
#include <iterator>
#include <string>
#include <utility>

namespace raftkv::bench {
namespace {

// A load gives up after so many failed requests, each of which it sends again.
constexpr uint64_t kLoadFailuresMax = 1000;

constexpr auto kConnectWaitMax = std::chrono::seconds(3);

const char* NameOf(int code) {
  constexpr const char* kNames[] = {"OK",
                                    "CANCELLED",
                                    "UNKNOWN",
                                    "INVALID_ARGUMENT",
                                    "DEADLINE_EXCEEDED",
                                    "NOT_FOUND",
                                    "ALREADY_EXISTS",
                                    "PERMISSION_DENIED",
                                    "RESOURCE_EXHAUSTED",
                                    "FAILED_PRECONDITION",
                                    "ABORTED",
                                    "OUT_OF_RANGE",
                                    "UNIMPLEMENTED",
                                    "INTERNAL",
                                    "UNAVAILABLE",
                                    "DATA_LOSS",
                                    "UNAUTHENTICATED"};
  const auto index = static_cast<size_t>(code);
  return index < std::size(kNames) ? kNames[index] : "OTHER";
}

void Emit(const std::string& lines) {
  std::fputs(lines.c_str(), stdout);
  std::fflush(stdout);
}

// Encodes a timeout as gRPC does: at most eight digits and a unit.
std::string EncodeTimeout(double seconds) {
  constexpr double kMillisecondsMax = 99'999'999;
  const double ms = seconds * 1000;
  return ms <= kMillisecondsMax ? std::to_string(static_cast<int64_t>(ms)) + "m"
                                : std::to_string(static_cast<int64_t>(seconds)) + "S";
}

}  // namespace

Runner::Runner(const BenchOptions& options, const tls::CertificateFiles* certificates)
    : options_(options),
      output_(options_),
      timeout_(Seconds(options_.timeout_seconds)),
      sources_(options_),
      streams_(certificates, std::vector<std::string>{"h2"}),
      cpu_(options_.cpu_of) {
  for (int i = 0; i < options_.connections; ++i) {
    Channel::Options channel;
    channel.server = options_.servers[static_cast<size_t>(i) % options_.servers.size()];
    channel.metadata = {{"grpc-timeout", EncodeTimeout(options_.timeout_seconds)}};
    if (!options_.token.empty()) channel.metadata.emplace_back("token", options_.token);
    channel.keeps_waiting = options_.loads();
    channels_.push_back(std::make_unique<Channel>(&loop_, &streams_, std::move(channel)));
  }
  if (options_.open_loop()) timer_.emplace(&loop_);
}

void Runner::Run() {
  Emit(output_.Header());
  loop_.Post([this] {
    connect_until_ = Clock::now() + kConnectWaitMax;
    for (const auto& channel : channels_) channel->Connect();
    loop_.SetTurn([this] { return Turn(); });
  });
  loop_.Start();
  ended_.get_future().wait();
  loop_.SetTurn(nullptr);
  loop_.Post([this] {
    channels_.clear();
    timer_.reset();
  });
  loop_.Stop();
  const Totals totals{&cpu_, drain_seconds_};
  Emit(output_.Line(total_, &totals));
}

bool Runner::Report() const {
  if (total_.failures() == 0) return true;
  std::string codes;
  for (const auto& [code, count] : total_.failures_by_code()) {
    codes += " " + code + "=" + std::to_string(count);
  }
  std::fprintf(stderr, "raftkv-bench: %llu requests failed (%s ), the first with: %s\n",
               static_cast<unsigned long long>(total_.failures()), codes.c_str(),
               total_.first_failure().c_str());
  if (options_.failures_ok) return true;
  return options_.loads() && total_.failures() < kLoadFailuresMax;
}

// --- On the loop's thread -----------------------------------------------------------------------

Clock::time_point Runner::Turn() {
  const auto now = Clock::now();
  if (phase_ == Phase::kEnded) return Clock::time_point::max();
  if (phase_ == Phase::kConnecting) {
    // All connect before time runs: the backlog of an open loop that gathers while a hundred
    // connections are made would be with it for seconds. Who can't connect is seen by requests.
    if (!IsConnected() && now < connect_until_) return connect_until_;
    phase_ = Phase::kRunning;
    Begin(now);
  }
  NoteTime(now);
  while (!busy_.empty() && busy_.front().sent() + timeout_ <= now) busy_.front().TimeOut();
  if (options_.open_loop()) StartDue(now);
  const bool starts_more = options_.open_loop() && !Finished(schedule_->next());
  if (starts_more) timer_->Set(schedule_->next());
  if (busy_.empty() && !starts_more) {
    End(now);
    return Clock::time_point::max();
  }
  auto next = cpu_begun_ ? interval_end_ : std::min(interval_end_, count_from_);
  if (!busy_.empty()) next = std::min(next, busy_.front().sent() + timeout_);
  return next;
}

bool Runner::IsConnected() const {
  return std::all_of(channels_.begin(), channels_.end(),
                     [](const auto& channel) { return channel->is_connected(); });
}

void Runner::Begin(Clock::time_point now) {
  // A load counts from the start: what it is to tell is how long the whole takes.
  count_from_ = options_.loads() ? now : now + Seconds(options_.warmup_seconds);
  end_ = count_from_ + Seconds(options_.seconds);
  interval_end_ = Clock::time_point::max();
  if (options_.interval_seconds > 0) {
    interval_end_ = count_from_ + Seconds(options_.interval_seconds);
  }
  last_sent_ = now;
  total_.Begin(count_from_, count_from_);
  interval_.Begin(count_from_, count_from_);
  if (options_.open_loop()) {
    schedule_.emplace(options_.rate, options_.spacing, options_.seed * 1'000'003 + 3, now);
    return;
  }
  for (int i = 0; i < options_.clients; ++i) AddClient();
  for (int i = 0; i < options_.clients && !Finished(now); ++i) SendNext(now, now);
}

void Runner::End(Clock::time_point now) {
  // All may have ended within the warm-up.
  const auto end = std::max(now, count_from_);
  NoteTime(end);
  cpu_.End();
  total_.End(end);
  drain_seconds_ = std::chrono::duration<double>(now - last_sent_).count();
  phase_ = Phase::kEnded;
  ended_.set_value();
}

void Runner::AddClient() {
  Channel* const channel = channels_[(idle_.size() + busy_.size()) % channels_.size()].get();
  const auto client = idle_.emplace(idle_.end(), options_, &sources_, channel);
  client->SetOnEnd([this, client] { Take(client); });
}

// Sends what is due, however late. If no client is free, the request is counted as unstarted: a
// wait for a free client would add latency that the server has not caused.
void Runner::StartDue(Clock::time_point now) {
  Clock::time_point start;
  while (!Finished(schedule_->next()) && schedule_->TakeDue(now, &start)) {
    if (idle_.empty() && busy_.size() < static_cast<size_t>(options_.clients_max)) AddClient();
    if (!idle_.empty()) {
      SendNext(start, now);
    } else if (Counts(start)) {
      total_.Unstarted();
      interval_.Unstarted();
    }
  }
}

void Runner::SendNext(Clock::time_point start, Clock::time_point now) {
  ++sent_;
  last_sent_ = start;
  busy_.splice(busy_.end(), idle_, idle_.begin());
  busy_.back().SendNext(start, now);
}

bool Runner::Finished(Clock::time_point now) const {
  if (options_.loads()) return sources_.load.done() || total_.failures() >= kLoadFailuresMax;
  return options_.operations > 0 ? sent_ == options_.operations : now >= end_;
}

void Runner::NoteTime(Clock::time_point now) {
  if (!cpu_begun_ && now >= count_from_) {
    cpu_begun_ = true;
    cpu_.Begin();
  }
  if (now < interval_end_) return;
  interval_.End(now);
  Emit(output_.Line(interval_, nullptr));
  interval_.Begin(now, interval_.last_answer());
  interval_end_ = now + Seconds(options_.interval_seconds);
}

void Runner::Take(Clients::iterator client) {
  const auto now = Clock::now();
  NoteTime(now);
  const bool ok = client->code() == rpc::kOkCode;
  if (Counts(client->start())) {
    for (Result* result : {&total_, &interval_}) {
      if (ok) {
        result->Answered(client->start(), now, client->found());
      } else {
        result->Failed(NameOf(client->code()), client->error());
      }
    }
  }
  if (options_.loads() && !ok && total_.failures() < kLoadFailuresMax) {
    busy_.splice(busy_.end(), busy_, client);
    client->SendAgain(now);
    return;
  }
  idle_.splice(idle_.begin(), busy_, client);
  if (!options_.open_loop() && !Finished(now)) SendNext(now, now);
}

}  // namespace raftkv::bench
