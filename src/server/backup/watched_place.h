// Counts the calls of a place that have succeeded, so that one can tell a slow place from one that
// hangs.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "backup/place/place.h"

namespace raftkv::server {

class WatchedPlace final : public backup::Place {
 public:
  // `inner` must outlive this object, and this object its uploads.
  explicit WatchedPlace(backup::Place* inner) : inner_(inner) {}

  uint64_t successes() const { return successes_; }

  std::string name() const override { return inner_->name(); }
  std::string key_id() const override { return inner_->key_id(); }
  bool is_bucket() const override { return inner_->is_bucket(); }
  bool has_old_keys() const override { return inner_->has_old_keys(); }
  Status Prepare() override { return inner_->Prepare(); }
  StatusOr<std::unique_ptr<backup::Upload>> Begin(const std::string& path,
                                                  uint64_t bytes_expected) override {
    RAFTKV_ASSIGN_OR_RETURN(auto upload, inner_->Begin(path, bytes_expected));
    return std::unique_ptr<backup::Upload>(
        std::make_unique<WatchedUpload>(this, std::move(upload)));
  }
  Status Read(const std::string& path, const backup::TakeBytes& take) override {
    return Count(inner_->Read(path, take));
  }
  StatusOr<std::vector<backup::StoredFile>> List(const std::string& folder,
                                                 const std::string& after) override {
    return Count(inner_->List(folder, after));
  }
  StatusOr<std::vector<backup::StoredFile>> ListFirst(const std::string& folder,
                                                      size_t count) override {
    return Count(inner_->ListFirst(folder, count));
  }
  StatusOr<std::vector<std::string>> Folders() override { return Count(inner_->Folders()); }
  Status Remove(const std::string& path) override { return Count(inner_->Remove(path)); }
  Status RemoveMany(const std::vector<std::string>& paths) override {
    return Count(inner_->RemoveMany(paths));
  }
  Status RemoveUnfinished(const std::string& folder) override {
    return Count(inner_->RemoveUnfinished(folder));
  }
  void Cancel() override { inner_->Cancel(); }

 private:
  class WatchedUpload final : public backup::Upload {
   public:
    WatchedUpload(WatchedPlace* place, std::unique_ptr<backup::Upload> inner)
        : place_(place), inner_(std::move(inner)) {}

    Status Write(std::string_view bytes) override { return place_->Count(inner_->Write(bytes)); }
    Status Finish() override { return place_->Count(inner_->Finish()); }

   private:
    WatchedPlace* const place_;
    const std::unique_ptr<backup::Upload> inner_;
  };

  template <typename Result>
  Result Count(Result result) {
    if (result.ok()) ++successes_;
    return result;
  }

  backup::Place* const inner_;
  std::atomic<uint64_t> successes_{0};
};

}  // namespace raftkv::server
