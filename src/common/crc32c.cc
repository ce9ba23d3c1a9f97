#include "common/crc32c.h"

#include <array>
#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#define RAFTKV_CRC_TARGET __attribute__((target("sse4.2")))
#elif defined(__AARCH64EL__)
#include <arm_acle.h>
#include <sys/auxv.h>
#define RAFTKV_CRC_TARGET __attribute__((target("+crc")))
#endif

namespace raftkv {
namespace {

constexpr uint32_t kPolynomialReversed = 0x82f63b78;

constexpr std::array<uint32_t, 256> MakeTable() {
  std::array<uint32_t, 256> table{};
  for (uint32_t i = 0; i < 256; ++i) {
    uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) ? kPolynomialReversed : 0);
    table[i] = crc;
  }
  return table;
}

constexpr std::array<uint32_t, 256> kTable = MakeTable();

uint32_t ExtendPortable(uint32_t state, const char* p, size_t n) {
  for (; n > 0; ++p, --n) state = (state >> 8) ^ kTable[(state ^ static_cast<uint8_t>(*p)) & 0xff];
  return state;
}

#if defined(__x86_64__)
bool HasCrcInstruction() { return __builtin_cpu_supports("sse4.2"); }
RAFTKV_CRC_TARGET uint64_t CrcWord(uint64_t state, uint64_t word) {
  return _mm_crc32_u64(state, word);
}
RAFTKV_CRC_TARGET uint32_t CrcHalfWord(uint32_t state, uint32_t half) {
  return _mm_crc32_u32(state, half);
}
RAFTKV_CRC_TARGET uint32_t CrcByte(uint32_t state, uint8_t byte) {
  return _mm_crc32_u8(state, byte);
}
#elif defined(__AARCH64EL__)
bool HasCrcInstruction() { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
RAFTKV_CRC_TARGET uint64_t CrcWord(uint64_t state, uint64_t word) {
  return __crc32cd(static_cast<uint32_t>(state), word);
}
RAFTKV_CRC_TARGET uint32_t CrcHalfWord(uint32_t state, uint32_t half) {
  return __crc32cw(state, half);
}
RAFTKV_CRC_TARGET uint32_t CrcByte(uint32_t state, uint8_t byte) { return __crc32cb(state, byte); }
#endif

#ifdef RAFTKV_CRC_TARGET
// The instruction takes three cycles, but another can begin in each. So long data is checked in three
// lanes at once, whose states are then joined.
constexpr size_t kLaneBytes = 256;

// Says for each byte of a state what it becomes after a lane of zeros.
constexpr std::array<std::array<uint32_t, 256>, 4> MakeLaneTables() {
  std::array<std::array<uint32_t, 256>, 4> tables{};
  for (uint32_t bit = 0; bit < 32; ++bit) {
    uint32_t state = uint32_t{1} << bit;
    for (size_t i = 0; i < kLaneBytes; ++i) state = (state >> 8) ^ kTable[state & 0xff];
    for (uint32_t byte = 0; byte < 256; ++byte) {
      if ((byte >> (bit % 8) & 1) != 0) tables[bit / 8][byte] ^= state;
    }
  }
  return tables;
}

constexpr auto kLaneTables = MakeLaneTables();

uint64_t PassLane(uint64_t state) {
  return kLaneTables[0][state & 0xff] ^ kLaneTables[1][state >> 8 & 0xff] ^
         kLaneTables[2][state >> 16 & 0xff] ^ kLaneTables[3][state >> 24];
}

uint64_t WordAt(const char* p) {
  uint64_t word;
  std::memcpy(&word, p, sizeof(word));
  return word;
}

RAFTKV_CRC_TARGET uint32_t ExtendInHardware(uint32_t state, const char* p, size_t n) {
  uint64_t wide = state;
  for (; n >= 3 * kLaneBytes; p += 3 * kLaneBytes, n -= 3 * kLaneBytes) {
    uint64_t second = 0;
    uint64_t third = 0;
    for (size_t i = 0; i < kLaneBytes; i += 8) {
      wide = CrcWord(wide, WordAt(p + i));
      second = CrcWord(second, WordAt(p + kLaneBytes + i));
      third = CrcWord(third, WordAt(p + 2 * kLaneBytes + i));
    }
    wide = PassLane(PassLane(wide) ^ second) ^ third;
  }
  for (; n >= 8; p += 8, n -= 8) wide = CrcWord(wide, WordAt(p));
  state = static_cast<uint32_t>(wide);
  if (uint32_t half = 0; n >= sizeof(half)) {
    std::memcpy(&half, p, sizeof(half));
    state = CrcHalfWord(state, half);
    p += sizeof(half);
    n -= sizeof(half);
  }
  for (; n > 0; ++p, --n) state = CrcByte(state, static_cast<uint8_t>(*p));
  return state;
}
#endif

using ExtendFunction = uint32_t (*)(uint32_t, const char*, size_t);

ExtendFunction ChooseExtend() {
#ifdef RAFTKV_CRC_TARGET
  if (HasCrcInstruction()) return ExtendInHardware;
#endif
  return ExtendPortable;
}

}  // namespace

uint32_t ExtendCrc32c(uint32_t crc, std::string_view data) {
  static const ExtendFunction extend = ChooseExtend();
  return ~extend(~crc, data.data(), data.size());
}

}  // namespace raftkv
