#include "backup/place/encrypted_place.h"

#include <absl/strings/escaping.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>

#include <algorithm>
#include <utility>

#include "backup/place/paths.h"
#include "common/coding.h"
#include "common/crc32c.h"
#include "common/errors/reason.h"

namespace raftkv::backup {
namespace {

constexpr std::string_view kEncryptedMagic = "RAFTKVEN";
constexpr std::string_view kPlainMagic = "RAFTKV";
constexpr char kCipherVersion = 1;
constexpr size_t kSaltBytes = 32;
constexpr size_t kFileKeyBytes = 32;
constexpr size_t kKeyCheckBytes = 16;
constexpr size_t kSaltAt = kEncryptedMagic.size() + 1;
constexpr size_t kKeyCheckAt = kSaltAt + kSaltBytes;
constexpr size_t kCipherHeaderBytes = kKeyCheckAt + kKeyCheckBytes + 4;
constexpr size_t kFrameTextBytes = 64 << 10;
constexpr size_t kTagBytes = 16;

const unsigned char* Unsigned(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

unsigned char* Writable(std::string* bytes) {
  return reinterpret_cast<unsigned char*>(bytes->data());
}

// Moves bytes from `from` to `to` until that has `size`. Returns whether it has.
bool FillUpTo(size_t size, std::string_view* from, std::string* to) {
  const std::string_view part = from->substr(0, size - to->size());
  to->append(part);
  from->remove_prefix(part.size());
  return to->size() == size;
}

// The checksum tells a damaged header from a wrong key.
std::string CipherHeader(char version, std::string_view salt, std::string_view key_check) {
  std::string header(kEncryptedMagic);
  header.append(1, version).append(salt).append(key_check);
  AppendLittleEndian32(&header, Crc32c(header));
  return header;
}

// Looks past the magic, so that damage to that does not make the file seem clear.
bool HasHeaderChecksum(std::string_view header) {
  const size_t magic_bytes = kEncryptedMagic.size();
  return header.size() == kCipherHeaderBytes &&
         CipherHeader(header[magic_bytes], header.substr(kSaltAt, kSaltBytes),
                      header.substr(kKeyCheckAt, kKeyCheckBytes))
             .ends_with(header.substr(magic_bytes));
}

// Seals or opens the frames of one file, in order.
class FrameCipher {
 public:
  FrameCipher(std::string_view key, std::string_view salt, std::string path)
      : path_(std::move(path)) {
    constexpr std::string_view kInfo = "raftkv backup file 1";
    EVP_PKEY_CTX* hkdf = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr);
    size_t size = derived_.size();
    const bool is_derived = context_ != nullptr && hkdf != nullptr &&
                            EVP_PKEY_derive_init(hkdf) == 1 &&
                            EVP_PKEY_CTX_set_hkdf_md(hkdf, EVP_sha256()) == 1 &&
                            EVP_PKEY_CTX_set1_hkdf_salt(hkdf, Unsigned(salt), salt.size()) == 1 &&
                            EVP_PKEY_CTX_set1_hkdf_key(hkdf, Unsigned(key), key.size()) == 1 &&
                            EVP_PKEY_CTX_add1_hkdf_info(hkdf, Unsigned(kInfo), kInfo.size()) == 1 &&
                            EVP_PKEY_derive(hkdf, Writable(&derived_), &size) == 1;
    EVP_PKEY_CTX_free(hkdf);
    if (!is_derived) status_ = {Code::kInternal, "OpenSSL can't derive a key with HKDF"};
  }
  FrameCipher(const FrameCipher&) = delete;
  FrameCipher& operator=(const FrameCipher&) = delete;
  ~FrameCipher() {
    OPENSSL_cleanse(derived_.data(), derived_.size());
    EVP_CIPHER_CTX_free(context_);
  }

  // Nothing else may be used unless this is OK.
  const Status& status() const { return status_; }
  std::string_view key_check() const { return std::string_view(derived_).substr(kFileKeyBytes); }

  // These work in place, and add or remove the tag.
  bool Seal(std::string* frame) {
    unsigned char tag[kTagBytes];
    int size = 0;
    if (!Run(frame, true) || EVP_CipherFinal_ex(context_, tag, &size) != 1 ||
        EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) != 1) {
      return false;
    }
    frame->append(reinterpret_cast<const char*>(tag), kTagBytes);
    return true;
  }

  bool Open(std::string* frame) {
    if (frame->size() < kTagBytes) return false;
    std::string tag = frame->substr(frame->size() - kTagBytes);
    frame->resize(frame->size() - kTagBytes);
    int size = 0;
    return Run(frame, false) &&
           EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()) == 1 &&
           EVP_CipherFinal_ex(context_, Writable(&tag), &size) == 1;
  }

 private:
  bool Run(std::string* text, bool is_sealing) {
    std::string nonce;
    AppendBigEndian64(&nonce, frames_++);
    AppendBigEndian32(&nonce, text->size() < kFrameTextBytes ? 1 : 0);
    int size = 0;
    return EVP_CipherInit_ex(context_, EVP_aes_256_gcm(), nullptr, Unsigned(derived_),
                             Unsigned(nonce), is_sealing ? 1 : 0) == 1 &&
           EVP_CipherUpdate(context_, nullptr, &size, Unsigned(path_), path_.size()) == 1 &&
           EVP_CipherUpdate(context_, Writable(text), &size, Unsigned(*text), text->size()) == 1;
  }

  const std::string path_;
  EVP_CIPHER_CTX* const context_ = EVP_CIPHER_CTX_new();
  std::string derived_ = std::string(kFileKeyBytes + kKeyCheckBytes, '\0');
  uint64_t frames_ = 0;
  Status status_;
};

class EncryptedUpload final : public Upload {
 public:
  EncryptedUpload(std::unique_ptr<Upload> inner, std::unique_ptr<FrameCipher> cipher)
      : inner_(std::move(inner)), cipher_(std::move(cipher)) {}

  Status Write(std::string_view bytes) override {
    while (state_.ok() && FillUpTo(kFrameTextBytes, &bytes, &frame_)) state_ = WriteFrame();
    return state_;
  }

  Status Finish() override {
    if (state_.ok()) state_ = WriteFrame();
    if (state_.ok()) state_ = inner_->Finish();
    return state_.ok() ? std::exchange(state_, ErrUploadFinished()) : state_;
  }

 private:
  Status WriteFrame() {
    if (!cipher_->Seal(&frame_)) return {Code::kInternal, "OpenSSL can't encrypt with AES-256-GCM"};
    Status status = inner_->Write(frame_);
    frame_.clear();
    return status;
  }

  const std::unique_ptr<Upload> inner_;
  const std::unique_ptr<FrameCipher> cipher_;
  std::string frame_;
  Status state_;
};

// Turns the stored bytes of one file into those that were written.
class FileOpener {
 public:
  FileOpener(const BackupKeys& keys, const std::string& path, std::string name,
             const TakeBytes& take)
      : keys_(keys), path_(path), name_(std::move(name)), take_(take) {}

  Status Add(std::string_view bytes) {
    if (!has_begun_) {
      if (!FillUpTo(kCipherHeaderBytes, &bytes, &held_)) return Status::Ok();
      RAFTKV_RETURN_IF_ERROR(Begin());
    }
    if (!cipher_) return bytes.empty() ? Status::Ok() : take_(bytes);
    while (FillUpTo(kFrameTextBytes + kTagBytes, &bytes, &held_)) {
      RAFTKV_RETURN_IF_ERROR(OpenFrame());
    }
    return Status::Ok();
  }

  Status End() {
    if (!has_begun_) RAFTKV_RETURN_IF_ERROR(Begin());
    return cipher_ ? OpenFrame() : Status::Ok();
  }

 private:
  Status Damaged(const std::string& why) const {
    return {Code::kCorruption, name_ + " is damaged: " + why, Reason::kBadBackupFile};
  }
  Status OtherKey(const std::string& why) const {
    return {Code::kFailedPrecondition, name_ + " " + why, Reason::kOtherKey};
  }

  Status Begin() {
    has_begun_ = true;
    const std::string start = std::exchange(held_, {});
    const bool has_magic = start.starts_with(kEncryptedMagic);
    if (has_magic && HasHeaderChecksum(start)) return FindKey(start);
    if (!has_magic && !HasHeaderChecksum(start)) {
      if (keys_.reads_clear) return start.empty() ? Status::Ok() : take_(start);
      if (start.starts_with(kPlainMagic) && !kEncryptedMagic.starts_with(start)) {
        return OtherKey(
            "is not encrypted, but a key was given; if it was written before the "
            "backup had a key, add --backup-old-key-file none");
      }
    }
    return Damaged("its header is cut or altered");
  }

  Status FindKey(std::string_view header) {
    if (header[kEncryptedMagic.size()] != kCipherVersion) {
      return {Code::kFailedPrecondition,
              name_ + " was encrypted by a newer version of raftkv; use that version",
              Reason::kBadBackupFile};
    }
    if (keys_.reading.empty()) return OtherKey("is encrypted; give its key with --backup-key-file");
    for (const std::string& key : keys_.reading) {
      cipher_ = std::make_unique<FrameCipher>(key, header.substr(kSaltAt, kSaltBytes), path_);
      RAFTKV_RETURN_IF_ERROR(cipher_->status());
      if (CRYPTO_memcmp(cipher_->key_check().data(), &header[kKeyCheckAt], kKeyCheckBytes) == 0) {
        return Status::Ok();
      }
    }
    return OtherKey(
        "was encrypted with another key; give the newest key with --backup-key-file, "
        "and earlier ones with --backup-old-key-file");
  }

  Status OpenFrame() {
    if (!cipher_->Open(&held_)) return Damaged("it was cut, altered or renamed");
    Status status = held_.empty() ? Status::Ok() : take_(held_);
    held_.clear();
    return status;
  }

  const BackupKeys& keys_;
  const std::string& path_;
  const std::string name_;
  const TakeBytes& take_;
  bool has_begun_ = false;
  std::string held_;
  std::unique_ptr<FrameCipher> cipher_;  // null for a clear file
};

class EncryptedPlace final : public Place {
 public:
  EncryptedPlace(std::unique_ptr<Place> inner, BackupKeys keys)
      : inner_(std::move(inner)), keys_(std::move(keys)) {}

  std::string key_id() const override {
    if (keys_.writing.empty()) return "";
    const FrameCipher cipher(keys_.writing, "raftkv key id", "");
    return absl::BytesToHexString(std::string(cipher.key_check().substr(0, 4)));
  }

  StatusOr<std::unique_ptr<Upload>> Begin(const std::string& path,
                                          uint64_t bytes_expected) override {
    if (keys_.writing.empty()) return inner_->Begin(path, bytes_expected);
    std::string salt(kSaltBytes, '\0');
    if (RAND_bytes(Writable(&salt), kSaltBytes) != 1) {
      return Status(Code::kInternal, "OpenSSL has no random bytes");
    }
    auto cipher = std::make_unique<FrameCipher>(keys_.writing, salt, path);
    RAFTKV_RETURN_IF_ERROR(cipher->status());
    const uint64_t added = kCipherHeaderBytes + (bytes_expected / kFrameTextBytes + 1) * kTagBytes;
    RAFTKV_ASSIGN_OR_RETURN(auto upload, inner_->Begin(path, bytes_expected + added));
    RAFTKV_RETURN_IF_ERROR(upload->Write(CipherHeader(kCipherVersion, salt, cipher->key_check())));
    return std::unique_ptr<Upload>(
        std::make_unique<EncryptedUpload>(std::move(upload), std::move(cipher)));
  }

  Status Read(const std::string& path, const TakeBytes& take) override {
    FileOpener opener(keys_, path, path + " in " + name(), take);
    RAFTKV_RETURN_IF_ERROR(
        inner_->Read(path, [&](std::string_view bytes) { return opener.Add(bytes); }));
    return opener.End();
  }

  std::string name() const override { return inner_->name(); }
  bool has_old_keys() const override {
    return keys_.reading.size() + (keys_.reads_clear ? 1 : 0) > 1;
  }
  bool is_bucket() const override { return inner_->is_bucket(); }
  StatusOr<std::vector<StoredFile>> ListFirst(const std::string& folder, size_t count) override {
    return inner_->ListFirst(folder, count);
  }
  Status Prepare() override { return inner_->Prepare(); }
  StatusOr<std::vector<StoredFile>> List(const std::string& folder,
                                         const std::string& after) override {
    return inner_->List(folder, after);
  }
  StatusOr<std::vector<std::string>> Folders() override { return inner_->Folders(); }
  Status Remove(const std::string& path) override { return inner_->Remove(path); }
  Status RemoveMany(const std::vector<std::string>& paths) override {
    return inner_->RemoveMany(paths);
  }
  Status RemoveUnfinished(const std::string& folder) override {
    return inner_->RemoveUnfinished(folder);
  }
  void Cancel() override { inner_->Cancel(); }

 private:
  const std::unique_ptr<Place> inner_;
  const BackupKeys keys_;
};

}  // namespace

std::unique_ptr<Place> MakeEncryptedPlace(std::unique_ptr<Place> inner, BackupKeys keys) {
  return std::make_unique<EncryptedPlace>(std::move(inner), std::move(keys));
}

}  // namespace raftkv::backup
