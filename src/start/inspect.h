// Gathers the facts about a data directory. The caller holds its lock.
#pragma once

#include <optional>
#include <stop_token>

#include "datadir/open.h"
#include "start/facts.h"
#include "start/surroundings.h"

namespace raftkv::start {

struct Inspection {
  DirectoryFacts facts;
  // Opening is most of the check, so the database stays open for a start that goes on with it.
  std::optional<datadir::Directory> data;
};

Inspection Inspect(const Flags& flags, const StartRecord& record,
                   const store::EngineOptions& engine, const std::stop_token& stop);

// Fills in `client_urls`, from what the members have published. Later attributes outrank earlier ones.
void AddClientUrls(const Membership& members, std::span<const etcdserverpb::Member> published,
                   Questions* questions);

}  // namespace raftkv::start
