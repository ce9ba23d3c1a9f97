#include "backup/place/open_place.h"

#include <absl/strings/ascii.h>

#include <utility>

#include "backup/place/directory_place.h"
#include "backup/place/encrypted_place.h"
#include "backup/place/key_file.h"
#include "backup/place/s3_place.h"
#include "common/url.h"

namespace raftkv::backup {
namespace {

// Messages repeat only the scheme, since the rest of a URL may have a password.
StatusOr<std::unique_ptr<Place>> OpenStorage(const PlaceOptions& options) {
  const std::string& place = options.place;
  const size_t end = place.find_first_of(":/");
  const bool has_colon = end != std::string::npos && place[end] == ':';
  const std::string scheme = has_colon ? absl::AsciiStrToLower(place.substr(0, end)) : "";
  // Also s3:/bucket and s3:bucket, which must not become directories.
  if (scheme == "s3") return OpenS3Place(options);
  std::string root = place;
  if (has_colon && place.compare(end, 3, "://") == 0) {
    if (scheme != "file") {
      return InvalidArgument(
          "backups can't be kept at " + scheme +
          "://; name a directory, or s3://BUCKET/PREFIX. For a store that speaks S3 but is not "
          "AWS, also give its URL with --backup-s3-endpoint");
    }
    root = place.substr(end + 3);
  }
  if (root.empty()) {
    return InvalidArgument("the backup's place is empty; name a directory, or s3://BUCKET/PREFIX");
  }
  return MakeDirectoryPlace(place, root, options.keep_free_bytes);
}

StatusOr<BackupKeys> ReadBackupKeys(const PlaceOptions& options) {
  BackupKeys keys{.reads_clear = options.key_file.empty()};
  if (!options.key_file.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(keys.reading, ReadKeyFile(options.key_file));
    keys.writing = keys.reading.front();
  }
  for (const std::string& file : SplitCommas(options.old_key_files)) {
    if (file == "none") {
      keys.reads_clear = true;
      continue;
    }
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> old, ReadKeyFile(file));
    keys.reading.insert(keys.reading.end(), old.begin(), old.end());
  }
  return keys;
}

}  // namespace

StatusOr<std::unique_ptr<Place>> OpenPlace(const PlaceOptions& options) {
  RAFTKV_ASSIGN_OR_RETURN(std::unique_ptr<Place> storage, OpenStorage(options));
  RAFTKV_ASSIGN_OR_RETURN(BackupKeys keys, ReadBackupKeys(options));
  return MakeEncryptedPlace(std::move(storage), std::move(keys));
}

}  // namespace raftkv::backup
