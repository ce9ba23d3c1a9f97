// Has what the tests of places share.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "backup/place/open_place.h"
#include "backup/place/settings.h"

namespace raftkv::backup::place_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

inline const std::string kHexKey =
    "00112233445566778899aabbccddeeff0123456789abcdef0f1e2d3c4b5a6978";

MATCHER_P2(Fails, code, words, "") {
  return arg.code() == code && arg.message().find(words) != std::string::npos;
}

inline std::string Variable(const char* name) { return FlagOrVariable("", {name}); }

inline std::vector<std::string> IfThereIsAStore(const std::vector<std::string>& kinds) {
  return Variable("RAFTKV_TEST_S3_ENDPOINT").empty() ? std::vector<std::string>() : kinds;
}

inline PlaceOptions StoreOptions(const std::string& prefix) {
  return {.place = "s3://" + Variable("RAFTKV_TEST_S3_BUCKET") + "/" + prefix,
          .s3_endpoint = Variable("RAFTKV_TEST_S3_ENDPOINT"),
          .s3_access_key = Variable("RAFTKV_TEST_S3_ACCESS_KEY"),
          .s3_secret_key = Variable("RAFTKV_TEST_S3_SECRET_KEY"),
          .s3_address_style = Variable("RAFTKV_TEST_S3_ADDRESS_STYLE"),
          .s3_sse = Variable("RAFTKV_TEST_S3_SSE"),
          .s3_kms_key_id = Variable("RAFTKV_TEST_S3_KMS_KEY_ID"),
          .s3_web_identity_token_file = Variable("RAFTKV_TEST_S3_TOKEN_FILE"),
          .s3_role_arn = Variable("RAFTKV_TEST_S3_ROLE_ARN"),
          .s3_sts_endpoint = Variable("RAFTKV_TEST_S3_ENDPOINT")};
}

// Its period is a prime, so bytes at a wrong offset show. test_s3.py makes the same.
inline std::string Pattern(size_t size) {
  std::string bytes;
  for (int i = 0; i < 251; ++i) bytes += static_cast<char>(i);
  while (bytes.size() < size) bytes += bytes;
  bytes.resize(size);
  return bytes;
}

inline std::string Contents(Place* place, const std::string& path) {
  const StatusOr<std::string> bytes = ReadWhole(place, path, 1 << 30);
  return bytes.ok() ? *bytes : bytes.status().ToString();
}

inline Status ReadStatus(Place* place, const std::string& path) {
  return ReadWhole(place, path, 1 << 30).status();
}

inline std::vector<std::string> Names(Place* place, const std::string& folder,
                                      const std::string& after = "") {
  const StatusOr<std::vector<StoredFile>> files = place->List(folder, after);
  if (!files.ok()) return {files.status().ToString()};
  std::vector<std::string> names;
  for (const StoredFile& file : *files) names.push_back(file.name);
  return names;
}

// Gives a test a directory, and an environment without the user's AWS_ variables.
class PlaceFixture : public ::testing::Test {
 protected:
  PlaceFixture() {
    RAFTKV_CHECK(mkdtemp(dir_.data()) != nullptr, "no temporary directory");
    ClearVariables();
  }
  ~PlaceFixture() override {
    std::filesystem::remove_all(dir_);
    ClearVariables();
  }

  std::string Save(const std::string& name, const std::string& bytes) const {
    std::ofstream(dir_ + "/" + name, std::ios::binary) << bytes;
    return dir_ + "/" + name;
  }

  std::string Load(const std::string& name) const {
    std::ostringstream bytes;
    bytes << std::ifstream(dir_ + "/" + name, std::ios::binary).rdbuf();
    return bytes.str();
  }

  std::string dir_ = ::testing::TempDir() + "raftkv-place-XXXXXX";

 private:
  static void ClearVariables() {
    for (const char* name :
         {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE",
          "AWS_SHARED_CREDENTIALS_FILE", "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL",
          "AWS_ENDPOINT_URL_S3", "AWS_CA_BUNDLE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN",
          "AWS_ROLE_SESSION_NAME", "AWS_ENDPOINT_URL_STS"}) {
      unsetenv(name);
    }
  }
};

}  // namespace raftkv::backup::place_test
