// The files of a continuous backup (src/backup/format.h, place/encrypted_place.h); its full copies are
// in snapshot.cc. The first byte chooses the decoder, and whether the checksum is put at the end.
#include <string>
#include <utility>

#include "backup/format.h"
#include "backup/place/encrypted_place.h"
#include "common/sealed_record.h"
#include "fuzz/fuzz.h"
#include "sim/recovery/memory_place.h"
#include "store/snapshot/sha256.h"

namespace raftkv::fuzz {
namespace {

void TryBackupName(std::string_view name) {
  if (const auto series = backup::ParseSeriesName(name)) {
    Require(name.starts_with(backup::NameSeries(*series, 0).substr(0, name.size() - 8)),
            "a series has two names");
  }
  if (const auto copy = backup::FullCopy::Parse(name)) {
    Require(copy->Name() == name, "a copy has two names");
  }
  if (const auto mark = backup::MarkName::Parse(name)) {
    Require(mark->Name() == name, "a mark has two names");
  }
  if (const auto file = backup::ChangesFile::Parse(name)) {
    Require(file->Name() == name && file->first <= file->last, "a bad name of changes passed");
  }
}

void TryChanges(const backup::ChangesFile& file, const std::string& bytes) {
  const StatusOr<backup::Changes> changes = backup::DecodeChanges(file, bytes);
  if (!changes.ok()) return;
  Require(changes->entries.size() == file.last - file.first + 1, "entries are missing");
  const std::string encoded = backup::EncodeChanges(*changes);
  const StatusOr<backup::Changes> again = backup::DecodeChanges(file, encoded);
  Require(again.ok() && backup::EncodeChanges(*again) == encoded, "changes can't be read back");
}

void TryLatest(const std::string& bytes) {
  const StatusOr<backup::Latest> latest = backup::DecodeLatest(bytes);
  if (!latest.ok()) return;
  Require(!latest->calendar.empty(), "latest has no calendar");
}

void TryMark(const std::string& bytes) {
  const StatusOr<backup::Mark> mark = backup::DecodeMark(bytes);
  if (!mark.ok()) return;
  const StatusOr<backup::Mark> again = backup::DecodeMark(backup::EncodeMark(*mark));
  Require(again.ok() && again->label == mark->label, "a mark can't be read back");
}

// The record has a checksum of its own, which mutations of a label would hardly get past.
void TryClusterHistory(std::string record) {
  Seal(kClusterHistoryKey, &record);
  const StatusOr<ClusterHistory> history = DecodeClusterHistory(record);
  if (!history.ok()) return;
  const StatusOr<ClusterHistory> again = DecodeClusterHistory(EncodeClusterHistory(*history));
  Require(again.ok() && *again == *history, "a history can't be read back");
}

// The seed is this text, encrypted with this key under this name. Nothing else may pass.
void TryEncrypted(const std::string& bytes) {
  auto inner = std::make_unique<sim::MemoryPlace>(
      sim::MemoryPlace::Hooks{[] { return Status::Ok(); }, nullptr});
  inner->Put("file", bytes);
  const auto place =
      backup::MakeEncryptedPlace(std::move(inner), {.reading = {std::string(32, 'k')}});
  const StatusOr<std::string> text = backup::ReadWhole(place.get(), "file", 1 << 20);
  Require(!text.ok() || *text == "RAFTKV text", "an altered file was decrypted");
}

}  // namespace

FUZZ_TARGET(backup_files) {
  const uint8_t choice = TakeByte(&input);
  backup::ChangesFile file;
  if (choice % 4 == 1) {
    file.first = Index(1 + TakeByte(&input));
    file.last = file.first + TakeByte(&input);
  }
  std::string bytes(input);
  if ((choice & 4) != 0) bytes += store::Sha256().Digest(bytes);
  if (choice % 4 == 0) TryClusterHistory(bytes);
  if (choice % 4 == 0) TryBackupName(input);
  if (choice % 4 == 1) TryChanges(file, bytes);
  if (choice % 4 == 2) TryLatest(bytes);
  if (choice % 4 == 2) TryMark(bytes);
  if (choice % 4 == 3) TryEncrypted(bytes);
}

}  // namespace raftkv::fuzz
