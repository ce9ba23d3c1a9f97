// Orders waiting work so that clients get equal shares, and the connections of each client too.
// It has no threads and no clock.
//
// Each level is a fair queue with a virtual time, which says how much each flow would have had if all
// were served at once. An item is due when its predecessor was due, or when it arrived, plus its cost.
// So a small item of a quiet client overtakes a backlog, and a large one waits only until each of the
// others has had about as much.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "common/shares/holder.h"

namespace raftkv {

// The items of one connection keep their order. Not thread-safe.
template <typename T>
class FairQueue {
 public:
  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }

  // `cost` is in any unit, and at least 1.
  void Push(Holder holder, uint64_t cost, T item) {
    Client& client = clients_.FindOrAdd(holder.client);
    Connection& connection = client.waiting.FindOrAdd(holder.connection);
    connection.waiting.push_back({cost, std::move(item)});
    ++size_;
    if (connection.waiting.size() > 1) return;
    client.waiting.Place(&connection, cost);
    if (&client.waiting.Next() == &connection) clients_.Place(&client, cost);
  }

  // These three need an item in the queue.
  const T& front() const { return FrontOf(clients_.Next()).item; }
  uint64_t front_cost() const { return FrontOf(clients_.Next()).cost; }
  T Pop() { return PopFrom(&clients_.Next()); }
  // Pops the first item of the clients whose key `is_wanted`, if there is one.
  template <typename Predicate>
  std::optional<T> PopOfClients(const Predicate& is_wanted) {
    for (const auto& [due, client] : clients_.order) {
      if (is_wanted(client->key)) return PopFrom(client);
    }
    return std::nullopt;
  }

  // Removes the items for which `is_unwanted` holds, and returns them.
  template <typename Predicate>
  std::vector<T> TakeIf(Predicate is_unwanted) {
    std::vector<T> taken;
    for (auto client = clients_.flows.begin(); client != clients_.flows.end();) {
      Client& owner = (client++)->second;
      for (auto it = owner.waiting.flows.begin(); it != owner.waiting.flows.end();) {
        Connection& connection = (it++)->second;
        const size_t before = taken.size();
        connection.waiting.remove_if([&](Item& each) {
          if (!is_unwanted(each.item)) return false;
          taken.push_back(std::move(each.item));
          return true;
        });
        if (taken.size() > before) Reorder(&owner, &connection);
      }
      Reorder(&owner);
    }
    size_ -= taken.size();
    return taken;
  }

 private:
  struct Item {
    uint64_t cost;
    T item;
  };

  // Holds the flows that compete at one level: the clients, or the connections of one client.
  template <typename Waiting>
  struct Level {
    struct Flow {
      uint64_t key = 0;
      double start = 0;      // the virtual time from which its next item's cost counts
      double due = 0;        // of its next item
      uint64_t arrival = 0;  // breaks ties; 0: it has no place yet
      Waiting waiting;
    };

    Flow& FindOrAdd(uint64_t key) {
      const auto [it, is_new] = flows.try_emplace(key);
      if (is_new) {
        it->second.key = key;
        it->second.start = now;
      }
      return it->second;
    }
    Flow& Next() const { return *order.begin()->second; }
    void Place(Flow* flow, uint64_t next_cost) {
      const double due = flow->start + static_cast<double>(next_cost);
      if (flow->arrival != 0 && flow->due == due) return;
      order.erase({flow->due, flow->arrival});
      flow->due = due;
      flow->arrival = ++arrivals;
      order.emplace(std::pair(flow->due, flow->arrival), flow);
    }
    void Charge(Flow* flow) {
      now += (flow->due - flow->start) / static_cast<double>(flows.size());
      // A flow that is alone must not build up a debt or a credit.
      if (flows.size() == 1) now = flow->due;
      flow->start = flow->due;
    }
    void Remove(Flow* flow) {
      order.erase({flow->due, flow->arrival});
      flows.erase(flows.find(flow->key));
    }

    std::map<uint64_t, Flow> flows;                      // only those with items
    std::map<std::pair<double, uint64_t>, Flow*> order;  // by `due` and `arrival`
    double now = 0;
    uint64_t arrivals = 0;
  };
  using Connections = Level<std::list<Item>>;
  using Connection = typename Connections::Flow;
  using Client = typename Level<Connections>::Flow;

  static const Item& FrontOf(const Client& client) { return client.waiting.Next().waiting.front(); }

  T PopFrom(Client* client) {
    Connection& connection = client->waiting.Next();
    clients_.Charge(client);
    client->waiting.Charge(&connection);
    T item = std::move(connection.waiting.front().item);
    connection.waiting.pop_front();
    --size_;
    Reorder(client, &connection);
    Reorder(client);
    return item;
  }
  static void Reorder(Client* client, Connection* connection) {
    if (connection->waiting.empty()) return client->waiting.Remove(connection);
    client->waiting.Place(connection, connection->waiting.front().cost);
  }
  void Reorder(Client* client) {
    if (client->waiting.flows.empty()) return clients_.Remove(client);
    clients_.Place(client, FrontOf(*client).cost);
  }

  Level<Connections> clients_;
  size_t size_ = 0;
};

}  // namespace raftkv
