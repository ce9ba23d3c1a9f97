// bench/cores preloads this library into a node. It adds up for how much CPU time each lock is held,
// in the file that TIME_LOCKS names.
//
// Reading a thread's CPU clock is a system call, so only a random sample is timed. The wall clock
// would also count the time for which a holder waits for one of too few processors.
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <ctime>

namespace {

constexpr uint64_t kSlots = 1 << 16;
constexpr uint32_t kOneIn = 16;

// Holds the sums of all locks whose addresses have the same hash.
struct Slot {
  std::atomic<int64_t> nanoseconds;
  std::atomic<int64_t> changes_of_thread;
  std::atomic<pthread_t> thread;
  std::atomic<void*> caller;
};

Slot* MapSlots() noexcept {
  const char* const path = std::getenv("TIME_LOCKS");
  const int fd = path == nullptr ? -1 : open(path, O_RDWR | O_CLOEXEC);
  if (fd < 0 || ftruncate(fd, kSlots * sizeof(Slot)) != 0) std::abort();
  void* const slots =
      mmap(nullptr, kSlots * sizeof(Slot), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (slots == MAP_FAILED) std::abort();
  close(fd);
  return static_cast<Slot*>(slots);
}

Slot* const kAllSlots = MapSlots();  // null while other libraries start

struct Sample {
  const void* lock;
  void* caller;
  int64_t begin;
  uint32_t random;
};
__attribute__((tls_model("initial-exec"))) thread_local Sample sample;

int64_t CpuNanoseconds() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return now.tv_sec * 1'000'000'000 + now.tv_nsec;
}

int Taken(const void* lock, void* caller, int error) {
  sample.random = sample.random * 1664525 + 1013904223;
  if (error != 0 || kAllSlots == nullptr || sample.lock != nullptr ||
      (sample.random >> 16) % kOneIn != 0)
    return error;
  CpuNanoseconds();  // warms the caches
  const int64_t first = CpuNanoseconds();
  const int64_t second = CpuNanoseconds();
  sample = {lock, caller, second + (second - first),
            sample.random};  // leaves out the clock's own time
  return 0;
}

void Releasing(const void* lock) {
  if (sample.lock != lock) return;
  const int64_t held = CpuNanoseconds() - sample.begin;
  Slot& slot = kAllSlots[(reinterpret_cast<uintptr_t>(lock) * 0x9e3779b97f4a7c15 >> 32) % kSlots];
  slot.nanoseconds += held * kOneIn;
  if (slot.thread.exchange(pthread_self()) != pthread_self()) ++slot.changes_of_thread;
  slot.caller = sample.caller;
  sample.lock = nullptr;
}

// Calls the C library's function that `Ours` hides.
template <auto Ours, typename... Arguments>
int Real(const char* name, Arguments... arguments) {
  static std::atomic<void*> real{nullptr};
  if (real == nullptr) real = dlsym(RTLD_NEXT, name);
  return reinterpret_cast<int (*)(Arguments...)>(real.load())(arguments...);
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): the C library's are reserved
int pthread_mutex_lock(pthread_mutex_t* lock) noexcept {
  return Taken(lock, __builtin_return_address(0), Real<pthread_mutex_lock>(__func__, lock));
}

int pthread_mutex_trylock(pthread_mutex_t* lock) noexcept {
  return Taken(lock, __builtin_return_address(0), Real<pthread_mutex_trylock>(__func__, lock));
}

int pthread_mutex_unlock(pthread_mutex_t* lock) noexcept {
  Releasing(lock);
  return Real<pthread_mutex_unlock>(__func__, lock);
}

int pthread_rwlock_wrlock(pthread_rwlock_t* lock) noexcept {
  return Taken(lock, __builtin_return_address(0), Real<pthread_rwlock_wrlock>(__func__, lock));
}

int pthread_rwlock_unlock(pthread_rwlock_t* lock) noexcept {
  Releasing(lock);
  return Real<pthread_rwlock_unlock>(__func__, lock);
}

int pthread_cond_wait(pthread_cond_t* condition, pthread_mutex_t* lock) {
  Releasing(lock);
  return Taken(lock, __builtin_return_address(0),
               Real<pthread_cond_wait>(__func__, condition, lock));
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* lock, const timespec* end) {
  Releasing(lock);
  return Taken(lock, __builtin_return_address(0),
               Real<pthread_cond_timedwait>(__func__, condition, lock, end));
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* lock, clockid_t clock,
                           const timespec* end) {
  Releasing(lock);
  return Taken(lock, __builtin_return_address(0),
               Real<pthread_cond_clockwait>(__func__, condition, lock, clock, end));
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
