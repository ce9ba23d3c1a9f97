#include "server/watch/watch_index.h"

#include <utility>

#include "common/check.h"
#include "server/watch/watch.h"

namespace raftkv::server {

WatchedKeys WatchedKeys::Of(std::string key, std::string range_end) {
  // An empty key can't exist; etcd takes it for the lowest one that can.
  if (key.empty()) key.assign(1, '\0');
  if (range_end.empty()) return {std::move(key), "", Kind::kOne};
  if (range_end == std::string_view("\0", 1)) return {std::move(key), "", Kind::kFrom};
  return {std::move(key), std::move(range_end), Kind::kRange};
}

std::string_view WatchedKeys::range_end() const {
  return kind == Kind::kFrom ? std::string_view("\0", 1) : std::string_view(end);
}

WatchIndex::WatchIndex(uint64_t seed) : priorities_(seed) {}
WatchIndex::~WatchIndex() = default;

void WatchIndex::Add(WatchedKeys keys, Watch* watch) {
  Watchers* watchers = nullptr;
  if (keys.kind == WatchedKeys::Kind::kOne) {
    const auto it = keys_.try_emplace(std::move(keys.key)).first;
    watchers = &it->second;
    watchers->key = &it->first;
  } else {
    watchers = Insert(&root_, &keys);
  }
  if (watchers->first == nullptr) watchers->number = ++last_number_;
  watchers->want_replaced |= watch->kind.with_replaced;
  watch->watchers = watchers;
  watch->previous_alike = nullptr;
  watch->next_alike = std::exchange(watchers->first, watch);
  if (watch->next_alike != nullptr) watch->next_alike->previous_alike = watch;
}

WatchedKeys WatchIndex::Remove(Watch* watch) {
  Watchers* const watchers = std::exchange(watch->watchers, nullptr);
  RAFTKV_CHECK(watchers != nullptr, "a watch that is in no index");
  (watch->previous_alike ? watch->previous_alike->next_alike : watchers->first) = watch->next_alike;
  if (watch->next_alike != nullptr) watch->next_alike->previous_alike = watch->previous_alike;
  WatchedKeys keys = watchers->keys();
  if (watchers->first != nullptr) return keys;
  if (watchers->range == nullptr) {
    keys_.erase(keys.key);
  } else {
    Erase(&root_, keys);
  }
  return keys;
}

void WatchIndex::Node::Update() {
  farthest = &keys;
  for (const Tree* child : {&left, &right}) {
    if (*child == nullptr || farthest->kind == WatchedKeys::Kind::kFrom) continue;
    const WatchedKeys* const other = (*child)->farthest;
    if (EndsAfter(*other, farthest->end)) farthest = other;
  }
}

void WatchIndex::RotateLeft(Tree* tree) {
  Tree top = std::move((*tree)->right);
  (*tree)->right = std::move(top->left);
  (*tree)->Update();
  top->left = std::move(*tree);
  *tree = std::move(top);
}

void WatchIndex::RotateRight(Tree* tree) {
  Tree top = std::move((*tree)->left);
  (*tree)->left = std::move(top->right);
  (*tree)->Update();
  top->right = std::move(*tree);
  *tree = std::move(top);
}

Watchers* WatchIndex::Insert(Tree* tree, WatchedKeys* keys) {
  if (*tree == nullptr) {
    *tree = std::make_unique<Node>();
    Node* const node = tree->get();
    node->keys = std::move(*keys);
    node->watchers.key = &node->keys.key;
    node->watchers.range = &node->keys;
    node->priority = static_cast<uint32_t>(priorities_.Next());
    node->Update();
    return &node->watchers;
  }
  const auto order = *keys <=> (*tree)->keys;
  if (order == 0) return &(*tree)->watchers;
  Watchers* watchers = nullptr;
  if (order < 0) {
    watchers = Insert(&(*tree)->left, keys);
    if ((*tree)->left->priority > (*tree)->priority) RotateRight(tree);
  } else {
    watchers = Insert(&(*tree)->right, keys);
    if ((*tree)->right->priority > (*tree)->priority) RotateLeft(tree);
  }
  (*tree)->Update();
  return watchers;
}

void WatchIndex::Erase(Tree* tree, const WatchedKeys& keys) {
  Node* const node = tree->get();
  const auto order = keys <=> node->keys;
  if (order < 0) {
    Erase(&node->left, keys);
  } else if (order > 0) {
    Erase(&node->right, keys);
  } else if (node->left == nullptr || node->right == nullptr) {
    // Not in one step, which would destroy the child with its parent.
    Tree child = std::move(node->left != nullptr ? node->left : node->right);
    *tree = std::move(child);
    return;
  } else if (node->left->priority > node->right->priority) {
    RotateRight(tree);
    Erase(&(*tree)->right, keys);
  } else {
    RotateLeft(tree);
    Erase(&(*tree)->left, keys);
  }
  (*tree)->Update();
}

}  // namespace raftkv::server
