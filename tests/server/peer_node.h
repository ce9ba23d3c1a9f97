// An event loop that runs, and the receiving end of a peer, for tests.
#pragma once

#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "rpc/event_loop.h"
#include "server/peer/peer_codec.h"
#include "server/peer/peer_service.h"

namespace raftkv::server {

class RunningLoop {
 public:
  RunningLoop() { loop_.Start(); }
  rpc::EventLoop* get() { return &loop_; }

 private:
  rpc::EventLoop loop_;
};

// What a peer receives when `message` is sent.
inline peer::v1::FrameBatch Received(const raft::Message& message) {
  EncodedMessage sent;
  EncodeMessage(message, &sent);
  peer::v1::FrameBatch batch;
  EXPECT_TRUE(batch.ParseFromString(Join(sent)));
  return batch;
}

// A peer service that listens on 127.0.0.1, at `port` or one of the system's choice.
class ListeningPeer {
 public:
  // Who reads Raft's streams: gRPC does it in versions that don't know the mark of these streams.
  enum class Reads { kOnEventLoop, kWithGrpc };

  ListeningPeer(ClusterId cluster, NodeId self, PeerHandlers handlers, int port = 0,
                Reads reads = Reads::kOnEventLoop)
      : service_(cluster, self, std::move(handlers)) {
    const Status listening =
        service_.Listen({{"127.0.0.1", static_cast<uint16_t>(port)}},
                        reads == Reads::kOnEventLoop ? loop_.get() : nullptr, &connections_);
    EXPECT_TRUE(listening.ok()) << listening;
    if (!listening.ok()) return;
    port_ = service_.ports().at(0);
    service_.Start();
  }

  int port() const { return port_; }
  Url url() const { return {"127.0.0.1", static_cast<uint16_t>(port_)}; }
  PeerService* service() { return &service_; }
  rpc::EventLoop* loop() { return loop_.get(); }

 private:
  RunningLoop loop_;
  ConnectionLimit connections_{"peer", 1024};
  PeerService service_;
  int port_ = 0;
};

}  // namespace raftkv::server
