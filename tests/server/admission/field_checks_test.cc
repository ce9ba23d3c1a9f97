// Tests the checks of fields where they depend on what earlier versions have stored or forward.
#include "server/admission/field_checks.h"

#include <gtest/gtest.h>

#include "store/records/command.h"
#include "store/validate.h"

namespace raftkv::server {
namespace {

TEST(FieldChecks, AStoredAlarmOfAnUnknownTypeCanBeDeactivated) {
  etcdserverpb::AlarmMember stored;
  stored.set_memberid(7);
  stored.set_alarm(static_cast<etcdserverpb::AlarmType>(9));
  etcdserverpb::AlarmRequest request;
  request.set_memberid(stored.memberid());
  request.set_alarm(stored.alarm());
  request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
  EXPECT_TRUE(CheckFields(request, {stored}).ok());
  EXPECT_EQ(CheckFields(request, {}).code(), Code::kInvalidArgument);
  request.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  EXPECT_EQ(CheckFields(request, {stored}).code(), Code::kInvalidArgument);
}

TEST(FieldChecks, WhatAnOlderMemberForwardsIsStillAValidCommand) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare* const compare = txn.add_compare();
  compare->set_key("k");
  compare->set_mod_revision(7);
  EXPECT_EQ(CheckFields(txn).code(), Code::kInvalidArgument);
  EXPECT_TRUE(store::ValidateCommand(
                  store::EncodeCommand(store::CommandType::kTxn, 1, {}, txn.SerializeAsString()))
                  .ok());
}

}  // namespace
}  // namespace raftkv::server
