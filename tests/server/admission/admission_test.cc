#include "server/admission/admission.h"

#include <gtest/gtest.h>

#include <memory>

#include "store/store_harness.h"

namespace raftkv::server {
namespace {

TEST(AdmissionTest, AKeptResponseCountsBeforeItsConnectionHasIt) {
  constexpr uint64_t kLimit = 256 << 20;
  MemoryBudget memory(kLimit, kLimit / 2, [] { return kLimit; });
  store::TestNode node;
  Admission admission(&node.store(), &memory, /*find_user=*/nullptr);
  const size_t bytes = memory.pool_bytes() / 3 * 2;
  std::shared_ptr<void> first = admission.Keep(bytes, {});
  ASSERT_NE(first, nullptr);
  EXPECT_EQ(admission.Keep(bytes, {}), nullptr);
  EXPECT_EQ(memory.refusals().count(Limit::kResponseMemory), 1U);
  first.reset();
  EXPECT_NE(admission.Keep(bytes, {}), nullptr);
}

}  // namespace
}  // namespace raftkv::server
