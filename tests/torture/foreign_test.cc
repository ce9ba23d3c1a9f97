// The commands that start other systems.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "torture/foreign/start_command.h"

namespace raftkv::torture {
namespace {

TEST(StartCommand, GetsEachValueAsOneWord) {
  EXPECT_EQ(
      FillIn("db -n={name} {data} ${home} {", {{"name", "n1"}, {"data", "/it's {name}"}}).value(),
      "db -n=n1 '/it'\\''s {name}' ${home} {");
}

TEST(StartCommand, ListsTheNamesAfterAWrongOne) {
  EXPECT_THAT(FillIn("db {nmae}", {{"name", "n1"}}).status().message(),
              testing::HasSubstr("no {nmae}; there are {name}"));
}

}  // namespace
}  // namespace raftkv::torture
