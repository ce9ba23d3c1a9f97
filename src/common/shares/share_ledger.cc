#include "common/shares/share_ledger.h"

#include <algorithm>
#include <utility>

#include "common/check.h"

namespace raftkv {

void ShareLedger::Add(Holder holder, uint64_t amount) {
  if (amount == 0) return;
  Account& account = accounts_[holder.client];
  account.held += amount;
  account.by_connection[holder.connection] += amount;
  total_ += amount;
}

void ShareLedger::Remove(Holder holder, uint64_t amount) {
  if (amount == 0) return;
  const auto account = accounts_.find(holder.client);
  RAFTKV_CHECK(account != accounts_.end(), "a client gave back what it did not hold");
  auto& by_connection = account->second.by_connection;
  const auto connection = by_connection.find(holder.connection);
  RAFTKV_CHECK(connection != by_connection.end() && connection->second >= amount,
               "a connection gave back more than it held");
  total_ -= amount;
  account->second.held -= amount;
  connection->second -= amount;
  if (connection->second == 0) by_connection.erase(connection);
  if (by_connection.empty()) accounts_.erase(account);
}

uint64_t ShareLedger::OfClient(uint64_t client) const {
  const auto account = accounts_.find(client);
  return account == accounts_.end() ? 0 : account->second.held;
}

uint64_t ShareLedger::OfConnection(Holder holder) const {
  const auto account = accounts_.find(holder.client);
  if (account == accounts_.end()) return 0;
  const auto connection = account->second.by_connection.find(holder.connection);
  return connection == account->second.by_connection.end() ? 0 : connection->second;
}

std::optional<uint64_t> ShareLedger::LargestClient() const {
  // The key breaks ties, so that the result does not depend on the order in the table.
  const auto largest = std::ranges::max_element(
      accounts_, {}, [](const auto& each) { return std::pair(each.second.held, each.first); });
  if (largest == accounts_.end()) return std::nullopt;
  return largest->first;
}

uint64_t ShareLedger::Culprit() const {
  constexpr size_t kClientsPerCall = 16;
  if (++asked_ * kClientsPerCall >= accounts_.size() || !accounts_.contains(culprit_)) {
    culprit_ = LargestClient().value_or(0);
    asked_ = 0;
  }
  return culprit_;
}

bool ShareLedger::MayUseReserve(Holder holder, uint64_t amount, uint64_t reserve,
                                uint64_t used) const {
  const uint64_t left = reserve - std::min(reserve, used);
  const uint64_t of_client = OfClient(holder.client);
  if (of_client + amount <= left) return true;

  const uint64_t own = OfConnection(holder);
  if (own == of_client || own + amount + reserve / 2 > left) return false;
  const uint64_t others = accounts_.at(holder.client).by_connection.size() - (own > 0 ? 1 : 0);
  return 2 * (own + amount) <= (of_client - own) / others;
}

}  // namespace raftkv
