#include "server/activity/client_table.h"

#include <algorithm>
#include <utility>

namespace raftkv::server {

std::shared_ptr<ClientCounts> ClientTable::Find(const raftkvpb::ClientName& name) {
  Rows::key_type key{name.address().substr(0, name.address().rfind(':')), name.user(),
                     name.certificate(), name.program()};
  if (rows_.size() >= kClientsMax && !rows_.contains(key)) key = {kOthers};
  Row& row = rows_[std::move(key)];
  row.last_found = ++finds_;
  return row.counts;
}

void ClientTable::Step(Time now) {
  ForgetThoseGoneLongest();
  if (now - last_mark_ < std::chrono::seconds(30)) return;
  mark_before_ = std::exchange(last_mark_, now);
  for (auto& [key, row] : rows_) row.at_mark_before = std::exchange(row.at_last_mark, row.now());
}

void ClientTable::ForgetThoseGoneLongest() {
  constexpr size_t kKept = kClientsMax * 3 / 4;
  if (rows_.size() <= kKept) return;
  std::vector<Rows::iterator> gone;
  for (auto row = rows_.begin(); row != rows_.end(); ++row) {
    if (row->second.counts.use_count() == 1) gone.push_back(row);
  }
  std::ranges::sort(gone, {}, [](Rows::iterator row) { return row->second.last_found; });
  gone.resize(std::min(gone.size(), rows_.size() - kKept));
  for (const Rows::iterator row : gone) rows_.erase(row);
}

std::vector<raftkvpb::ClientLoad> ClientTable::List(Time now) const {
  const double seconds = std::max(1.0, std::chrono::duration<double>(now - mark_before_).count());
  std::vector<raftkvpb::ClientLoad> list;
  for (const auto& [key, row] : rows_) {
    raftkvpb::ClientLoad& load = list.emplace_back();
    const auto& [host, user, certificate, program] = key;
    load.mutable_client()->set_address(host);
    load.mutable_client()->set_user(user);
    load.mutable_client()->set_certificate(certificate);
    load.mutable_client()->set_program(program);
    load.set_connections(row.counts->connections);
    load.set_watches(row.counts->watches);
    load.set_calls(row.counts->calls);
    load.set_failed_calls(row.counts->failed_calls);
    load.set_request_bytes(row.counts->request_bytes);
    load.set_answer_bytes(row.counts->answer_bytes);
    const Totals total = row.now();
    load.set_calls_per_second(static_cast<double>(total.calls - row.at_mark_before.calls) /
                              seconds);
    load.set_bytes_per_second(static_cast<double>(total.bytes - row.at_mark_before.bytes) /
                              seconds);
  }
  return list;
}

}  // namespace raftkv::server
