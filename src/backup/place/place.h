// Describes a place that keeps the files of a continuous backup: a directory, or a prefix in a bucket.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"

namespace raftkv::backup {

struct StoredFile {
  std::string name;    // without its folder
  uint64_t bytes = 0;  // as stored
  // Goes by the storage class, so it is a hint. Only Read shows whether the file can be had.
  bool is_archived = false;
  int64_t modified_ms = 0;  // since 1970, by the store's clock; 0: not known
};

// Writes one file, which appears only once it is whole. If this object is destroyed before Finish
// has succeeded, what was written is dropped. Not thread-safe.
class Upload {
 public:
  virtual ~Upload() = default;

  virtual Status Write(std::string_view bytes) = 0;
  // Makes the file durable and visible. It replaces a file of the same path, or returns
  // kAlreadyExists if the store does not let us.
  virtual Status Finish() = 0;
};

// Takes the next bytes of a file. An error ends the reading.
using TakeBytes = std::function<Status(std::string_view)>;

// Paths are relative to the place, with "/" between their parts, and have only letters, digits and
// "-_." in a part. Errors name the file and say what to do. All functions are thread-safe, and may
// wait for a disk or the network.
class Place {
 public:
  virtual ~Place() = default;

  // Returns the place as the user named it, for messages.
  virtual std::string name() const = 0;

  // Returns 8 hex digits that identify the key of new files without revealing it, or "" for none.
  virtual std::string key_id() const { return ""; }
  // Returns whether it also reads files that have another key, or none.
  virtual bool has_old_keys() const { return false; }
  // Returns whether each request takes long and costs money.
  virtual bool is_bucket() const { return false; }

  // Creates the place if it is a directory that does not exist. No other function does, so a
  // directory that goes away is noticed. From then on, so is a disk that is unmounted below it.
  virtual Status Prepare() = 0;

  // Begins a file. `bytes_expected` is a guess, which may be far off.
  virtual StatusOr<std::unique_ptr<Upload>> Begin(const std::string& path,
                                                  uint64_t bytes_expected) = 0;
  // Gives each byte of a file to `take` once, in order. Returns kNotFound only if the place is there
  // and the file is not, kCorruption if the file is known to be damaged, and the error of `take`.
  // Returns kFailedPrecondition with Reason::kOtherKey or Reason::kArchivedFile for a file that may
  // be sound, but can't be read as things are. `take` may be slow.
  virtual Status Read(const std::string& path, const TakeBytes& take) = 0;
  // Returns the files in `folder` whose names sort after `after`, by name. A folder that does not
  // exist has none.
  virtual StatusOr<std::vector<StoredFile>> List(const std::string& folder,
                                                 const std::string& after) = 0;
  // Returns the first `count` files of that list.
  virtual StatusOr<std::vector<StoredFile>> ListFirst(const std::string& folder, size_t count) {
    RAFTKV_ASSIGN_OR_RETURN(std::vector<StoredFile> files, List(folder, ""));
    if (files.size() > count) files.resize(count);
    return files;
  }
  // Returns the names of the folders at the top of the place, in order.
  virtual StatusOr<std::vector<std::string>> Folders() = 0;
  // Removes a file, if it exists, and the folders that this leaves empty. Returns
  // kPermissionDenied if a lock or a policy keeps it.
  virtual Status Remove(const std::string& path) = 0;
  // Removes files in any order. One that is refused does not keep the others from being removed.
  virtual Status RemoveMany(const std::vector<std::string>& paths) {
    Status refusal;
    for (const std::string& path : paths) {
      Status status = Remove(path);
      if (!status.ok() && status.code() != Code::kPermissionDenied) return status;
      if (refusal.ok()) refusal = status;
    }
    return refusal;
  }
  // Removes what uploads of other processes have left anywhere below `folder`. Such an upload fails
  // if it still runs.
  virtual Status RemoveUnfinished(const std::string& folder) = 0;

  // Makes running and later calls return kCancelled soon.
  virtual void Cancel() = 0;
};

inline Status WriteWhole(Place* place, const std::string& path, std::string_view bytes) {
  RAFTKV_ASSIGN_OR_RETURN(const std::unique_ptr<Upload> upload, place->Begin(path, bytes.size()));
  RAFTKV_RETURN_IF_ERROR(upload->Write(bytes));
  return upload->Finish();
}

// Returns kCorruption if the file has more than `bytes_max`.
inline StatusOr<std::string> ReadWhole(Place* place, const std::string& path, size_t bytes_max) {
  std::string whole;
  RAFTKV_RETURN_IF_ERROR(place->Read(path, [&](std::string_view bytes) -> Status {
    if (whole.size() + bytes.size() > bytes_max) return {Code::kCorruption, "it is too long"};
    whole += bytes;
    return Status::Ok();
  }));
  return whole;
}

}  // namespace raftkv::backup
