// Starts a SimNode without a machine, for tests that drive it by hand.
#pragma once

#include <memory>
#include <utility>

#include "sim/node/node.h"

namespace raftkv::sim {

// Creates the database with `members` if there is none.
inline Status StartBare(SimNode* node, const Membership& members, NodeObserver* observer) {
  const SimEnv::Scope scope(node->env());
  const store::EngineOptions engine{.path = SimNode::kDatabase, .env = node->env()};
  if (node->disk().Find(engine.path) == nullptr) {
    RAFTKV_RETURN_IF_ERROR(store::Engine::Bootstrap(
        engine, {.cluster = SimNode::kCluster, .node = node->id(), .node_name = "n"},
        wal::LogStore::BootstrapRecords(members)));
  }
  RAFTKV_ASSIGN_OR_RETURN(datadir::Directory opened,
                          datadir::Open({SimNode::kDirectory, datadir::Purpose::kStart, engine}));
  static NodeListener nobody;
  RAFTKV_RETURN_IF_ERROR(
      node->Open(std::make_shared<datadir::Directory>(std::move(opened)), observer, &nobody));
  node->StartRaft();
  return Status::Ok();
}

}  // namespace raftkv::sim
