// Writes and reads keys and values as JSON lines, the format of export and import:
//
//   {"raftkv_export":1,"cluster_id":"c1","revision":8,"compact_revision":0,"index":9}
//   {"key":"a","value":"1","create_revision":3,"mod_revision":3,"version":1}
//   {"key_b64":"Yv8=","value":"2",...,"lease":7}
//   {"end":true,"keys":2,"complete":true,"sha256":"..."}
//
// The keys are sorted by their bytes. Bytes that are not UTF-8 are written as base64, in a field
// whose name ends in _b64. The last line shows that the file is complete. It holds the number of
// keys, whether all keys could be read from the source, and the SHA-256 of every byte before that
// line. Readers undo what saving the file on another system does, such as a change of line ends.
#pragma once

#include <cstdint>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>

#include "common/formats/saved_text.h"
#include "common/status.h"
#include "store/snapshot/sha256.h"

namespace raftkv::tools::dump {

inline constexpr int kExportVersion = 1;

struct ExportHeader {
  std::string cluster_id;
  int64_t revision = 0;
  int64_t compact_revision = 0;
  uint64_t index = 0;
};

struct ExportedKey {
  std::string key;
  std::string value;
  int64_t create_revision = 0;
  int64_t mod_revision = 0;
  int64_t version = 0;
  int64_t lease = 0;
};

struct ExportEnd {
  uint64_t keys = 0;
  bool complete = true;
};

// Encode one line each, including its newline.
std::string EncodeExportHeader(const ExportHeader& header);
std::string EncodeExportedKey(const ExportedKey& key);
std::string EncodeExportEnd(const ExportEnd& end, const std::string& sha256);

// Reads a file line by line. Not thread-safe.
class ExportReader {
 public:
  // Opens a file and reads its header. Returns kIoError if it can't be read, kInvalidArgument if it
  // is not an export, and kFailedPrecondition if its version is newer.
  static StatusOr<std::unique_ptr<ExportReader>> Open(const std::string& path);

  const ExportHeader& header() const { return header_; }

  // Reads the next key. Returns false once the last line has been read and verified. Returns
  // kCorruption, with the line number, if the file is malformed, out of order, cut off or changed.
  StatusOr<bool> Next(ExportedKey* key);
  // Returns the contents of the last line. Call it after Next has returned false.
  const ExportEnd& end() const { return end_; }

 private:
  explicit ExportReader(const std::string& path) : path_(path), in_(path, std::ios::binary) {}
  Status ReadHeader();
  Status Bad(const std::string& what) const;

  const std::string path_;
  std::ifstream in_;
  LineReader lines_{&in_};
  uint64_t line_ = 0;
  ExportHeader header_;
  ExportEnd end_;
  store::Sha256 digest_;
  uint64_t keys_ = 0;
  std::string last_key_;
};

}  // namespace raftkv::tools::dump
