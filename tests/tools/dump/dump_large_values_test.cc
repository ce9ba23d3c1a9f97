// Large values, which lie in blob files: they are listed, verified and salvaged like the rest.
#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "common/rng.h"
#include "store/files/blob_file.h"
#include "store/files/engine_files.h"
#include "tools/dump/dump_fixture.h"
#include "tools/dump/new_node.h"

namespace raftkv::tools::dump {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using testing::HasSubstr;

std::string LargeValue(uint64_t seed) {
  Rng rng(seed);
  std::string value(20'000, '\0');
  for (char& byte : value) byte = static_cast<char>(rng.Below(256));
  return value;
}

class DumpLargeValuesTest : public DumpTest {
 protected:
  // The usual node, then "big" three times in two flushes, and "other"; all of it in tables, and no
  // log to apply again.
  void SetUp() override {
    MakeNode();
    Apply({Put(10, 3, "big", LargeValue(1)), Put(11, 3, "big", LargeValue(2))});
    node_->FlushKv();
    Apply({Put(12, 3, "other", LargeValue(3)), Put(13, 3, "big", LargeValue(4))});
    node_->FlushAll();
    node_->Cut(13, 3);
    Crash();
  }
  void Apply(const std::vector<Entry>& entries) {
    node_->Append(entries, {Term(3), NodeId(0xa1), entries.back().index});
    node_->Apply(entries);
  }

  // The newest blob file: that with "other" and the newest "big", in this order of keys.
  std::string NewestBlobFile() const {
    std::string newest;
    for (const auto& file : fs::directory_iterator(directory_ + "/db")) {
      if (file.path().extension() == ".blob") newest = std::max(newest, file.path().string());
    }
    return newest;
  }
  void DamageNewestValue() {
    const uint64_t at = store::kBlobHeaderBytes + store::kBlobRecordHeaderBytes + 100;
    FlipByte(NewestBlobFile(), static_cast<off_t>(at), 1);
  }

  struct Salvaged {
    int exit_code = 0;
    std::string text;
    std::map<std::string, std::string> keys;
  };
  Salvaged Salvage() {
    const std::string out = temp_.path() + "/out" + std::to_string(++outs_);
    const ProgramResult ran = Dump({"salvage", "--out", out, "--name", "fresh"});
    Salvaged result{.exit_code = ran.exit_code, .text = ran.out + ran.err, .keys = {}};
    if (fs::exists(out)) result.keys = NewNode(out).Keys();
    return result;
  }

  int outs_ = 0;
};

TEST_F(DumpLargeValuesTest, FilesListsThem) {
  const ProgramResult text = Dump({"files", "--verify"});
  EXPECT_EQ(text.exit_code, kExitFine) << text.out << text.err;
  EXPECT_THAT(text.out, HasSubstr("2 blob files"));
  std::vector<json> files;
  for (const json& line : Lines(Dump({"files", "-o", "jsonl"}).out)) {
    if (line["type"] == "blob_file") files.push_back(line);
  }
  ASSERT_EQ(files.size(), 2u);
  EXPECT_EQ(files[0]["family"], "kv");
  EXPECT_EQ(files[0]["values"], 2);
  EXPECT_EQ(files[0]["state"], "readable");
  EXPECT_EQ(files[1]["bytes"], fs::file_size(NewestBlobFile()));
}

TEST_F(DumpLargeValuesTest, VerifyNoticesThatTheWalFilesAreGone) {
  node_->Open();
  Apply({Put(14, 3, "lost", "1")});
  Crash();
  const auto files = store::WalFiles(directory_ + "/db");
  for (const store::WalFile& file : files.value()) fs::remove(file.path);
  const ProgramResult result = Dump({"verify"});
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_THAT(result.out, HasSubstr("a WAL file is missing in "));
}

TEST_F(DumpLargeValuesTest, ADamagedValueIsFound) {
  const ProgramResult fine = Dump({"verify", "--deep"});
  EXPECT_EQ(fine.exit_code, kExitFine) << fine.out << fine.err;
  EXPECT_THAT(fine.out, HasSubstr("2 blob files, every value"));
  DamageNewestValue();
  const ProgramResult files = Dump({"files", "--verify"});
  EXPECT_EQ(files.exit_code, kExitProblems);
  EXPECT_THAT(files.out, HasSubstr("1 of 2 values are damaged"));
  EXPECT_EQ(Dump({"verify"}).exit_code, kExitProblems);
  const ProgramResult verify = Dump({"verify", "--deep"});
  EXPECT_EQ(verify.exit_code, kExitProblems);
  EXPECT_THAT(verify.out, HasSubstr("some of the large values in this file can't be read"));
  fs::remove(NewestBlobFile());
  EXPECT_THAT(Dump({"files"}).out, HasSubstr("missing"));
  EXPECT_EQ(Dump({"verify"}).exit_code, kExitProblems);
}

TEST_F(DumpLargeValuesTest, SalvageTakesThemAll) {
  const Salvaged result = Salvage();
  EXPECT_EQ(result.exit_code, kExitFine) << result.text;
  EXPECT_EQ(result.keys.size(), 5u);
  EXPECT_EQ(result.keys.at("big"), LargeValue(4));
  EXPECT_EQ(result.keys.at("other"), LargeValue(3));
}

TEST_F(DumpLargeValuesTest, SalvageWithoutTheManifestTakesThemAll) {
  fs::remove(OnlyFile("MANIFEST"));
  const Salvaged result = Salvage();
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_EQ(result.keys.size(), 5u) << result.text;
  EXPECT_EQ(result.keys.at("big"), LargeValue(4));
}

// "big" comes first in the file, and has an older version in another.
TEST_F(DumpLargeValuesTest, SalvageLeavesOutADamagedValueOnly) {
  DamageNewestValue();
  const Salvaged result = Salvage();
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_THAT(result.text, HasSubstr("key \"big\": its value of revision"));
  EXPECT_EQ(result.keys.size(), 5u) << result.text;
  EXPECT_EQ(result.keys.at("big"), LargeValue(2));
  EXPECT_EQ(result.keys.at("other"), LargeValue(3));
  EXPECT_EQ(result.keys.at("a"), "2");
}

TEST_F(DumpLargeValuesTest, SalvageOfALostFileKeepsTheRest) {
  fs::remove(NewestBlobFile());
  const Salvaged result = Salvage();
  EXPECT_EQ(result.exit_code, kExitProblems);
  EXPECT_EQ(result.keys.size(), 4u) << result.text;
  EXPECT_EQ(result.keys.at("big"), LargeValue(2));
  EXPECT_FALSE(result.keys.contains("other"));
}

}  // namespace
}  // namespace raftkv::tools::dump
