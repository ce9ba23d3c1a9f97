// Finds out which series of a backup belong to the cluster that a client talks to.
#pragma once

#include <vector>

#include "backup/catalog.h"
#include "common/status.h"
#include "tools/client/client.h"

namespace raftkv::tools::ctl {

class OwnSeries {
 public:
  static StatusOr<OwnSeries> Ask(Client* client, const std::vector<backup::Series>& catalog);

  bool is_in_catalog() const { return !newest_.name.empty(); }
  // Returns the cluster's newest series. If it has none, only the cluster id and the label are set.
  const backup::Series& newest() const { return newest_; }
  bool IsOwn(const backup::Series& series) const;
  bool IsAncestor(const backup::Series& series) const;

 private:
  backup::Series newest_;
};

}  // namespace raftkv::tools::ctl
