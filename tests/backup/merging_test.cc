// Merging files of changes, while a restore reads them.
#include "backup/merging.h"

#include <gtest/gtest.h>

#include "backup/changes_reader.h"
#include "backup/shipping.h"

namespace raftkv::backup {
namespace {

TEST(Merging, AReaderWithAnOldListingStillGetsEveryEntry) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed) + "; the same test replays it");
    Rng rng(seed);
    Shipping s;
    s.stores_failed_writes = true;  // which makes files overlap
    for (int round = 0; round < 60; ++round) {
      s.Put(rng.Percent(5) ? 3000 : rng.Below(50));
      s.fails_writes = round < 59 && rng.Percent(20);
      ASSERT_EQ(s.Round().ok(), !s.fails_writes);
    }
    Series listed = s.Own();
    const size_t files_before = listed.changes.size();
    ChangesReader reader(&s.place, &listed);
    for (LogPosition at; at.index < s.applied.position.index;) {
      const Changes changes = reader.ReadAfter(at).value();
      ASSERT_LE(changes.entries.front().index, at.index + 1);
      for (const Entry& entry : changes.entries) {
        ASSERT_EQ(entry.bytes(), s.entries.at(entry.index.value() - 1).bytes());
      }
      at = changes.entries.back().position();
      const MergeLimits limits{
          .files_min = 3, .small_bytes = 1000, .merged_bytes = rng.Between(500, 3000)};
      ASSERT_TRUE(MergeSmallFiles(&s.place, listed.name, ChainAfter(s.Own().changes, Index()),
                                  limits, [](uint64_t) { return Status::Ok(); })
                      .ok());
      const std::vector<ChangesFile> files = s.Own().changes;
      for (const ChangesFile& file : CoveredFiles(files, files)) {
        ASSERT_EQ(s.place.Remove(file.Path(listed.name)), Status::Ok());
      }
    }
    EXPECT_LT(s.Own().changes.size(), files_before / 2);
  }
}

TEST(Merging, ThePartsStandInForADamagedMergedFile) {
  Shipping s;
  for (int round = 0; round < 3; ++round) {
    s.Put();
    ASSERT_EQ(s.Round(), Status::Ok());
  }
  const std::vector<ChangesFile> parts = s.Own().changes;
  s.place.Put(ChangesFile{Index(1), Index(3)}.Path(s.shipper->series()), "damaged");
  Series listed = s.Own();
  EXPECT_TRUE(CoveredFiles(listed.changes, parts).empty());
  EXPECT_EQ(ChangesReader(&s.place, &listed).ReadAfter({Index(1), Term(1)})->entries.back().index,
            Index(2));
}

}  // namespace
}  // namespace raftkv::backup
