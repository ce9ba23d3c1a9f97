// Encodes and decodes integers. Fixed-width ones are big-endian in keys, so that byte order is
// number order, and little-endian in record fields. Varints are LEB128, as in protobuf.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace raftkv {

// Converts between the machine's byte order and `order`. g++ would not unroll a loop over the bytes.
template <std::endian order, typename Unsigned>
Unsigned InByteOrder(Unsigned v) {
  return order == std::endian::native ? v : std::byteswap(v);
}

template <typename Unsigned>
void StoreBigEndian(char* out, Unsigned v) {
  v = InByteOrder<std::endian::big>(v);
  std::memcpy(out, &v, sizeof(v));
}

template <typename Unsigned>
void StoreLittleEndian(char* out, Unsigned v) {
  v = InByteOrder<std::endian::little>(v);
  std::memcpy(out, &v, sizeof(v));
}

inline void AppendBigEndian32(std::string* out, uint32_t v) {
  char bytes[sizeof(v)];
  StoreBigEndian(bytes, v);
  out->append(bytes, sizeof(v));
}

inline void AppendBigEndian64(std::string* out, uint64_t v) {
  char bytes[sizeof(v)];
  StoreBigEndian(bytes, v);
  out->append(bytes, sizeof(v));
}

inline void AppendLittleEndian32(std::string* out, uint32_t v) {
  char bytes[sizeof(v)];
  StoreLittleEndian(bytes, v);
  out->append(bytes, sizeof(v));
}

inline void AppendLittleEndian64(std::string* out, uint64_t v) {
  char bytes[sizeof(v)];
  StoreLittleEndian(bytes, v);
  out->append(bytes, sizeof(v));
}

inline constexpr size_t kVarintBytesMax = 10;

inline void AppendVarint(std::string* out, uint64_t v) {
  if (v < 0x80) return out->push_back(static_cast<char>(v));
  char bytes[kVarintBytesMax];
  size_t size = 0;
  for (; v >= 0x80; v >>= 7) bytes[size++] = static_cast<char>(v | 0x80);
  bytes[size++] = static_cast<char>(v);
  out->append(bytes, size);
}

// Appends a varint length, then the bytes.
inline void AppendLengthPrefixed(std::string* out, std::string_view bytes) {
  AppendVarint(out, bytes.size());
  out->append(bytes);
}

// Take a value off the front of `in`. All these functions return false, and leave `in` and `v`
// unspecified, when there are not enough bytes or the encoding is malformed.
template <std::endian order, typename Unsigned>
bool ConsumeFixed(std::string_view* in, Unsigned* v) {
  if (in->size() < sizeof(*v)) return false;
  std::memcpy(v, in->data(), sizeof(*v));
  *v = InByteOrder<order>(*v);
  in->remove_prefix(sizeof(*v));
  return true;
}

inline bool ConsumeByte(std::string_view* in, uint8_t* v) {
  return ConsumeFixed<std::endian::native>(in, v);
}
inline bool ConsumeBigEndian32(std::string_view* in, uint32_t* v) {
  return ConsumeFixed<std::endian::big>(in, v);
}
inline bool ConsumeBigEndian64(std::string_view* in, uint64_t* v) {
  return ConsumeFixed<std::endian::big>(in, v);
}
inline bool ConsumeLittleEndian32(std::string_view* in, uint32_t* v) {
  return ConsumeFixed<std::endian::little>(in, v);
}
inline bool ConsumeLittleEndian64(std::string_view* in, uint64_t* v) {
  return ConsumeFixed<std::endian::little>(in, v);
}
bool ConsumeVarint(std::string_view* in, uint64_t* v);
bool ConsumeLengthPrefixed(std::string_view* in, std::string_view* bytes);

}  // namespace raftkv
