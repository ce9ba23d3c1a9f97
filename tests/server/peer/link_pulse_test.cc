#include "server/peer/link_pulse.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

LinkPulse::Time PulseAt(int ms) { return LinkPulse::Time(std::chrono::milliseconds(ms)); }

TEST(LinkPulse, APingMayWaitForAsLongAsReceiptsCome) {
  LinkPulse pulse;
  pulse.OnPing(PulseAt(0));
  for (int ms = 4000; ms <= 600'000; ms += 4000) {
    ASSERT_FALSE(pulse.IsDead(PulseAt(ms)));
    pulse.OnReceipt(PulseAt(ms));
  }
  EXPECT_TRUE(pulse.IsDead(PulseAt(605'000)));
}

TEST(LinkPulse, OnlyBytesThatAreOwedAReceiptStartTheWait) {
  LinkPulse pulse;
  pulse.OnReceipt(PulseAt(0));
  pulse.OnSent(PulseAt(499));
  EXPECT_FALSE(pulse.IsDead(PulseAt(60'000)));
  pulse.OnSent(PulseAt(60'000));
  pulse.OnSent(PulseAt(64'000));
  EXPECT_FALSE(pulse.IsDead(PulseAt(64'999)));
  EXPECT_TRUE(pulse.IsDead(PulseAt(65'000)));
}

TEST(LinkPulse, AnOlderVersionIsJudgedByPings) {
  LinkPulse pulse;
  pulse.OnPing(PulseAt(0));
  pulse.OnPong();
  pulse.OnSent(PulseAt(1000));
  EXPECT_FALSE(pulse.IsDead(PulseAt(10'000)));
  pulse.OnPing(PulseAt(10'000));
  EXPECT_TRUE(pulse.IsDead(PulseAt(15'000)));
}

}  // namespace
}  // namespace raftkv::server
