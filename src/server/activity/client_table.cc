#include "server/activity/client_table.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/shares/holder.h"

namespace raftkv::server {

std::shared_ptr<ClientCounts> ClientTable::Find(const raftkvpb::ClientName& name) {
  Rows::key_type key{std::string(WithoutPort(name.address())), name.user(), name.certificate(),
                     name.program()};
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

std::map<ClientTable::Rows::key_type, uint64_t> ClientTable::RowsOf(const Unused& unused) {
  // The largest come first, so that a leak is never hidden among the others.
  std::multimap<uint64_t, Rows::key_type, std::greater<>> by_size;
  for (const auto& [client, connections] : unused)
    by_size.emplace(connections, Rows::key_type{client.first, "", client.second, ""});
  std::map<Rows::key_type, uint64_t> rows;
  for (const auto& [connections, key] : by_size)
    rows[rows.size() < kClientsMax ? key : Rows::key_type{kOthers}] += connections;
  return rows;
}

std::vector<raftkvpb::ClientLoad> ClientTable::List(Time now, const Unused& unused) const {
  const double seconds = std::max(1.0, std::chrono::duration<double>(now - mark_before_).count());
  std::vector<raftkvpb::ClientLoad> list;
  const auto add = [&list](const Rows::key_type& names, uint64_t connections) {
    raftkvpb::ClientLoad& added = list.emplace_back();
    const auto& [host, user, certificate, program] = names;
    added.mutable_client()->set_address(host);
    added.mutable_client()->set_user(user);
    added.mutable_client()->set_certificate(certificate);
    added.mutable_client()->set_program(program);
    added.set_connections(connections);
  };
  std::map<Rows::key_type, uint64_t> unlisted = RowsOf(unused);
  for (const auto& [key, row] : rows_) {
    const auto more = unlisted.extract(key);
    add(key, row.counts->connections + (more.empty() ? 0 : more.mapped()));
    raftkvpb::ClientLoad& load = list.back();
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
  for (const auto& [key, connections] : unlisted) add(key, connections);
  return list;
}

}  // namespace raftkv::server
