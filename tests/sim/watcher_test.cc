// What a simulated client that watches keys must complain of, and what it must not.
#include "sim/judges/watcher.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "sim/judges/checker.h"
#include "store/records/command.h"

namespace raftkv::sim {
namespace {

class SimWatcherTest : public testing::Test {
 protected:
  void Put(const std::string& key) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value("value");
    store::Command command;
    const std::string body = put.SerializeAsString();
    command.body = body;
    store::ApplyResult result;
    result.response.emplace<etcdserverpb::PutResponse>().mutable_header()->set_revision(
        history_.revision() + 1);
    EXPECT_EQ(history_.Apply({}, command, result), std::nullopt);
  }

  // Has the client watch every key from the next revision on, without anything special.
  void Watch() {
    for (uint64_t seed = 1;; ++seed) {
      watcher_.emplace(seed, &history_, &counts_);
      const auto request = watcher_->OnConnected(history_.revision())[0].create_request();
      etcdserverpb::WatchCreateRequest plain;
      plain.set_key("k0");
      plain.set_range_end("l");
      if (request.SerializeAsString() == plain.SerializeAsString()) break;
    }
    etcdserverpb::WatchResponse created;
    created.set_created(true);
    created.mutable_header()->set_revision(history_.revision());
    watcher_->Take(created, history_.revision());
  }

  // A response with the last changes of these keys.
  etcdserverpb::WatchResponse Events(const std::vector<std::string>& keys) const {
    etcdserverpb::WatchResponse response;
    for (const std::string& key : keys) {
      const KeyChange* const change = history_.Find(key, history_.revision());
      mvccpb::KeyValue* const kv = response.add_events()->mutable_kv();
      kv->set_key(key);
      kv->set_value(*change->value);
      kv->set_mod_revision(change->revision);
      kv->set_create_revision(change->created);
      kv->set_version(change->version);
      response.mutable_header()->set_revision(change->revision);
    }
    return response;
  }

  std::string Complaint(const etcdserverpb::WatchResponse& response) {
    try {
      watcher_->Take(response, history_.revision());
    } catch (const Violation& violation) {
      return violation.what();
    }
    return "";
  }

  KeyHistory history_;
  WatchCounts counts_;
  std::optional<Watcher> watcher_;
};

TEST_F(SimWatcherTest, EventsInOrderAreFine) {
  Put("k1");
  Watch();
  Put("k1");
  Put("k2");
  EXPECT_FALSE(watcher_->IsServed());
  EXPECT_EQ(Complaint(Events({"k1"})), "");
  EXPECT_EQ(Complaint(Events({"k2"})), "");
  EXPECT_TRUE(watcher_->IsServed());
  EXPECT_EQ(counts_.events, 2u);
}

TEST_F(SimWatcherTest, AnEventTwice) {
  Watch();
  Put("k1");
  EXPECT_EQ(Complaint(Events({"k1"})), "");
  EXPECT_NE(Complaint(Events({"k1"})).find("revision 2 came late"), std::string::npos);
}

TEST_F(SimWatcherTest, AnEventLeftOut) {
  Watch();
  Put("k1");
  Put("k2");
  EXPECT_NE(Complaint(Events({"k2"})).find("revision 3 came instead of 2"), std::string::npos);
}

TEST_F(SimWatcherTest, ProgressAheadOfAnEvent) {
  Watch();
  Put("k1");
  etcdserverpb::WatchResponse progress;
  progress.set_watch_id(-1);
  progress.mutable_header()->set_revision(1);
  EXPECT_EQ(Complaint(progress), "");
  progress.mutable_header()->set_revision(2);
  EXPECT_NE(Complaint(progress).find("but revision 2 is"), std::string::npos);
}

TEST_F(SimWatcherTest, AnotherValue) {
  Watch();
  Put("k1");
  etcdserverpb::WatchResponse response = Events({"k1"});
  response.mutable_events(0)->mutable_kv()->set_value("another");
  EXPECT_NE(Complaint(response).find("got the event"), std::string::npos);
}

TEST_F(SimWatcherTest, ACancelWithoutNeed) {
  Watch();
  etcdserverpb::WatchResponse cancel;
  cancel.set_canceled(true);
  cancel.set_compact_revision(1);
  EXPECT_NE(Complaint(cancel).find("cancelled without need"), std::string::npos);
}

}  // namespace
}  // namespace raftkv::sim
