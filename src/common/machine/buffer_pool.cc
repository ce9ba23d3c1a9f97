#include "common/machine/buffer_pool.h"

#include <algorithm>
#include <utility>

namespace raftkv {

std::string BufferPool::Take(size_t capacity) {
  std::string buffer;
  {
    const MutexLock lock(&mutex_);
    const auto fits = [capacity](const Unused& one) { return one.buffer.capacity() == capacity; };
    if (const auto found = std::ranges::find_if(unused_, fits); found != unused_.end()) {
      buffer = std::move(found->buffer);
      unused_.erase(found);
    }
  }
  buffer.clear();
  buffer.reserve(capacity);
  return buffer;
}

std::shared_ptr<const std::string> BufferPool::Share(std::string buffer) {
  const auto give_back = [pool = shared_from_this()](std::string* used) {
    const std::unique_ptr<std::string> owned(used);
    const MutexLock lock(&pool->mutex_);
    pool->unused_.push_front({std::move(*owned)});
  };
  return std::shared_ptr<std::string>(new std::string(std::move(buffer)), give_back);
}

void BufferPool::FreeUnused(Time now) {
  std::list<Unused> old;  // freed after the lock, because that takes long
  const MutexLock lock(&mutex_);
  auto first_old = unused_.begin();
  for (; first_old != unused_.end(); ++first_old) {
    const Time since = first_old->since.value_or(now);
    if (now - since >= kKeptFor) break;
    first_old->since = since;
  }
  old.splice(old.end(), unused_, first_old, unused_.end());
}

size_t BufferPool::bytes() const {
  const MutexLock lock(&mutex_);
  size_t bytes = 0;
  for (const Unused& one : unused_) bytes += one.buffer.capacity();
  return bytes;
}

}  // namespace raftkv
