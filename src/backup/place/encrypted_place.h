// Encrypts the files of another place.
//
// A file is a header and frames:
//   header  "RAFTKVEN", version 1 (1 byte), salt (32), key check (16), and the CRC-32C of all that
//           (4, little-endian)
//   frame   64 KiB in AES-256-GCM, and its tag (16). The last frame, and only that, is shorter; it
//           may have nothing but its tag
// HKDF-SHA256 of the key and the salt, with the info "raftkv backup file 1", gives the file's own
// key (32) and the key check (16). A frame's nonce is its number from 0 (8, big-endian), and 1 for
// the last frame or else 0 (4, big-endian). Its associated data is the file's path in the place.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "backup/place/place.h"

namespace raftkv::backup {

struct BackupKeys {
  std::string writing;  // empty: new files stay in the clear
  std::vector<std::string> reading;
  // Whoever can write to the place can forge a clear file, so a key does not imply this.
  bool reads_clear = false;
};

// Read gives Reason::kOtherKey for a file that `keys` do not admit. A clear file is told from a
// damaged one by its first bytes, which must be "RAFTKV".
std::unique_ptr<Place> MakeEncryptedPlace(std::unique_ptr<Place> inner, BackupKeys keys);

}  // namespace raftkv::backup
