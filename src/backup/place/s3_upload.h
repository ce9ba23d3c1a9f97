// Writes one object to S3, also in a bucket that is locked or forbids overwriting.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "backup/place/paths.h"
#include "backup/place/place.h"
#include "backup/place/recent_files.h"
#include "backup/place/s3_client.h"

namespace raftkv::backup {

// What a place shares with its uploads, which may outlive it.
struct S3Bucket : S3Client {
  using S3Client::S3Client;

  uint64_t part_bytes_max = UINT64_MAX;
  HttpHeaders encryption;  // these ask the store to encrypt a new object
  RunningUploads running;  // by key, since an upload exists before its id is known here
  RecentFiles recent{[this](const std::string& path) { return SizeOf(address().prefix + path); }};
  std::atomic<bool> demands_condition = false;  // it takes writes only with If-None-Match
  std::atomic<uint64_t> largest_bytes = 0;      // of all uploads so far, finished or not
};

inline constexpr size_t kS3PartsMax = 10'000;

// Returns the size of an upload's part, counted from 1. An upload holds one part in memory.
//
// Cloudflare's R2 wants equal parts. They are equal up to 70 GiB or four times the expected size,
// whichever is more, but at most up to 1 TiB. Only the last thousand grow, since a file that needs
// them would soon not fit in any store.
uint64_t S3PartBytes(size_t number, uint64_t bytes_expected = 0);

StatusOr<HttpHeaders> S3EncryptionHeaders(const PlaceOptions& options);

S3Request AbortRequest(const std::string& key, const std::string& upload_id);

// Sends a file of up to one part in a single request, and a larger one as a multipart upload.
std::unique_ptr<Upload> BeginS3Upload(std::shared_ptr<S3Bucket> bucket, std::string key,
                                      uint64_t bytes_expected);

}  // namespace raftkv::backup
