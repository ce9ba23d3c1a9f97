// Is preloaded by scripts/test-jitter, to make rare orders of threads common.
//
// A busy machine may do all of this too, so a test that fails under it is flaky. There is no seed,
// because the kernel's scheduling would still differ from run to run.
#include <dlfcn.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>
#include <random>
#include <string_view>

namespace {

constexpr unsigned kDeletionDelayMaxUs = 20'000;
constexpr unsigned kWakeDelayMaxUs = 10'000;
constexpr int kSpuriousWakeNs = 5'000'000;
constexpr int kSecondNs = 1'000'000'000;

// Leaves alone the programs that tests use, such as Python and browsers.
bool IsOurProgram() {
  const std::string_view name = program_invocation_short_name;
  return name == "raftkvd" || name.ends_with("_test");
}

bool IsRocksDbThread() {
  char name[16] = {};
  prctl(PR_GET_NAME, name);
  return std::string_view(name).starts_with("rocksdb:");
}

unsigned RandomBelow(unsigned end) {
  thread_local std::minstd_rand random(static_cast<unsigned>(syscall(SYS_gettid)));
  return static_cast<unsigned>(random() % end);
}

void WaitBriefly(pthread_cond_t* condition, pthread_mutex_t* mutex) {
  timespec end{};
  clock_gettime(CLOCK_MONOTONIC, &end);
  end.tv_nsec += kSpuriousWakeNs;
  end.tv_sec += end.tv_nsec / kSecondNs;
  end.tv_nsec %= kSecondNs;
  pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, &end);
}

}  // namespace

extern "C" int unlink(const char* name) noexcept {
  static const auto real = reinterpret_cast<decltype(&unlink)>(dlsym(RTLD_NEXT, "unlink"));
  if (IsRocksDbThread()) usleep(RandomBelow(kDeletionDelayMaxUs));
  return real(name);
}

// Returns early or late. Waking early lets a flush or a merge return before RocksDB has cleaned up.
extern "C" int pthread_cond_wait(pthread_cond_t* cond, pthread_mutex_t* mutex) {
  static const auto real =
      reinterpret_cast<decltype(&pthread_cond_wait)>(dlsym(RTLD_NEXT, "pthread_cond_wait"));
  if (!IsOurProgram()) return real(cond, mutex);
  WaitBriefly(cond, mutex);
  if (RandomBelow(IsRocksDbThread() ? 4 : 40) == 0) {
    pthread_mutex_unlock(mutex);
    usleep(RandomBelow(kWakeDelayMaxUs));
    pthread_mutex_lock(mutex);
  }
  return 0;
}
