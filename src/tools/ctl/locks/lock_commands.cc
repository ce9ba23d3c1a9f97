#include "tools/ctl/locks/lock_commands.h"

#include <chrono>
#include <functional>

#include "common/stop.h"
#include "tools/client/watch_client.h"
#include "tools/ctl/call.h"
#include "tools/ctl/child_process.h"
#include "tools/ctl/locks/contender.h"
#include "tools/ctl/locks/session.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::RangeResponse;

// A stop when either of two requests one.
class EitherStop {
 public:
  EitherStop(const std::stop_token& a, const std::stop_token& b)
      : a_(a, [this] { source_.request_stop(); }), b_(b, [this] { source_.request_stop(); }) {}
  std::stop_token token() const { return source_.get_token(); }

 private:
  std::stop_source source_;
  const std::stop_callback<std::function<void()>> a_;
  const std::stop_callback<std::function<void()>> b_;
};

// Does the work of the lock's holder or the leader, and returns the exit code. The token reports
// that the lease is lost or that the user wants to stop.
using Holding = std::function<int(const RangeResponse& own, const std::stop_token& stop)>;

int Hold(Client* client, const Output& output, const char* command, const std::string& name,
         const std::string& value, int64_t ttl_s, const std::stop_token& stop,
         const Holding& holding) {
  const StatusOr<std::unique_ptr<Session>> session = Session::Start(client, ttl_s);
  if (!session.ok()) return Fail(output, command, session.status().message());
  const std::stop_token lost = (*session)->lost();
  const EitherStop either(stop, lost);
  Contender contender(client, session->get(), name);
  const StatusOr<RangeResponse> own = contender.Enter(value, either.token());
  if (own.ok()) {
    const int code = holding(*own, either.token());
    if (!lost.stop_requested()) return code;
    return Fail(output, command, "lost: the lease ran out, and another may own " + name + " now");
  }
  if (lost.stop_requested()) return Fail(output, command, "the session expired while waiting");
  if (stop.stop_requested()) return Fail(output, command, "interrupted while waiting");
  return Fail(output, command, own.status().message());
}

// Prints the key and waits for the end.
int ShowAndWait(const Output& output, const RangeResponse& own, const std::stop_token& stop) {
  *output.out << output.printer->Get(own, {}) << std::flush;
  while (!WaitForStop(stop, std::chrono::hours(1))) {
  }
  return kExitOk;
}

}  // namespace

int RunLock(Client* client, const Output& output, const std::string& name,
            const std::vector<std::string>& command, int64_t ttl_s, const std::stop_token& stop) {
  return Hold(client, output, "lock", name, /*value=*/"", ttl_s, stop,
              [&](const RangeResponse& own, const std::stop_token& end) {
                if (command.empty()) return ShowAndWait(output, own, end);
                const StatusOr<int> code =
                    RunChild(command,
                             {"ETCD_LOCK_KEY=" + own.kvs(0).key(),
                              "ETCD_LOCK_REV=" + std::to_string(own.header().revision())},
                             end);
                return code.ok() ? *code : Fail(output, "lock", code.status().message());
              });
}

int RunElect(Client* client, const Output& output, const std::string& name,
             const std::string& value, int64_t ttl_s, const std::stop_token& stop) {
  return Hold(client, output, "elect", name, value, ttl_s, stop,
              [&](const RangeResponse& own, const std::stop_token& end) {
                return ShowAndWait(output, own, end);
              });
}

int RunElectListen(Client* client, const Output& output, const std::string& name) {
  WatchHandlers handlers;
  handlers.notice = [&](const std::string& text) {
    *output.err << "raftkvctl: elect: " << text << std::endl;
  };
  for (;;) {
    const StatusOr<RangeResponse> holder = FindHolder(client, name);
    if (!holder.ok()) return Fail(output, "elect", holder.status().message());
    etcdserverpb::WatchCreateRequest watch;
    watch.set_start_revision(holder->header().revision() + 1);
    if (holder->kvs().empty()) {
      // The first to come is not always the oldest: two may come at once. So it is read again.
      watch.set_key(name + "/");
      watch.set_range_end(name + "0");  // '0' follows '/'
      handlers.response = [](const auto& response) { return response.events().empty(); };
    } else {
      *output.out << output.printer->Get(*holder, {}) << std::flush;
      watch.set_key(holder->kvs(0).key());
      handlers.response = [&](const etcdserverpb::WatchResponse& response) {
        for (const auto& event : response.events()) {
          if (event.type() == mvccpb::Event::DELETE) return false;
          RangeResponse changed;
          *changed.mutable_header() = response.header();
          *changed.add_kvs() = event.kv();
          changed.set_count(1);
          *output.out << output.printer->Get(changed, {}) << std::flush;
        }
        return output.out->good();
      };
    }
    const Status status = Watch(client, watch, handlers);
    // What was compacted is of no matter to who wants to know the present leader.
    if (!status.ok() && status.code() != Code::kOutOfRange) {
      return Fail(output, "elect", status.message());
    }
    if (!output.out->good()) return kExitFailed;
  }
}

}  // namespace raftkv::tools::ctl
