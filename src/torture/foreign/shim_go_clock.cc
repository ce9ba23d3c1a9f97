// Makes a program in Go read the shim's wall clock (shim_clock.cc).
//
// Go does not ask the C library for the time. At its start it looks up clock_gettime in the vDSO,
// whose address it takes from the auxiliary vector (vdso(7)). So this file replaces that address
// with that of a minimal ELF image, whose only symbol is the shim's function.
#include <dlfcn.h>
#include <elf.h>
#include <link.h>

#include <cstddef>
#include <cstdint>
#include <ctime>

namespace {

// All addresses in it count from its start.
struct VdsoImage {
  ElfW(Ehdr) header;
  ElfW(Phdr) segments[2];
  ElfW(Dyn) dynamic[5];
  ElfW(Verdef) version = {.vd_flags = VER_FLG_BASE};  // Go crashes without one
  ElfW(Sym) symbols[2];
  uint32_t hash_table[5] = {1, 2, 1, 0, 0};  // one bucket, two symbols; the bucket has symbol 1
#ifdef __aarch64__
  char names[32] = "\0__kernel_clock_gettime";
#else
  char names[32] = "\0__vdso_clock_gettime";
#endif
};

uintptr_t MakeVdso() {
  static VdsoImage image{};
  const auto address = reinterpret_cast<uintptr_t>(&image);
  image.header.e_phoff = offsetof(VdsoImage, segments);
  image.header.e_phnum = 2;
  image.segments[0].p_type = PT_LOAD;
  image.segments[1].p_type = PT_DYNAMIC;
  image.segments[1].p_offset = offsetof(VdsoImage, dynamic);
  image.dynamic[0] = {DT_STRTAB, {offsetof(VdsoImage, names)}};
  image.dynamic[1] = {DT_SYMTAB, {offsetof(VdsoImage, symbols)}};
  image.dynamic[2] = {DT_HASH, {offsetof(VdsoImage, hash_table)}};
  image.dynamic[3] = {DT_VERDEF, {offsetof(VdsoImage, version)}};
  ElfW(Sym)& symbol = image.symbols[1];
  symbol.st_name = 1;
  symbol.st_info = ELF64_ST_INFO(STB_GLOBAL, STT_FUNC);
  symbol.st_shndx = 1;
  symbol.st_value = reinterpret_cast<uintptr_t>(&clock_gettime) - address;
  return address;
}

[[gnu::constructor]] void ReplaceVdsoForGo(int argc, char** argv) {
  if (dlsym(RTLD_DEFAULT, "_cgo_topofstack") == nullptr) return;
  // The first call sets the clock up, which would not be safe in one of Go's signal handlers.
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  // The vector follows the arguments and the environment.
  char** word = argv + argc + 1;
  while (*word != nullptr) ++word;
  for (auto* entry = reinterpret_cast<ElfW(auxv_t)*>(word + 1); entry->a_type != AT_NULL; ++entry) {
    if (entry->a_type == AT_SYSINFO_EHDR) entry->a_un.a_val = MakeVdso();
  }
}

}  // namespace
