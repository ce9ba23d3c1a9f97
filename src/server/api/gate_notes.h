// Holds what the gate (gate.h) must remember about a call until it is answered.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <google/protobuf/message.h>

namespace raftkv::server {

struct RequestRules;

// Holds what the gate needs to know about a method.
struct CallKind {
  std::string_view path;  // as in the table of methods; a literal
  bool changes = false;
};

// Each ServerCall contains one, so that the gate need not allocate it. Only the gate uses it.
struct GateNotes {
  // Says how the first check admitted the call.
  enum class FirstCheck {
    kFull,         // the gate has read the credentials, and compared the request with the rights
    kCachedLogin,  // the front end's cache had the rights of the call's token
    kAuthIsOff,    // nothing was checked, and the credentials were not read
  };

  CallKind kind;
  const RequestRules* rules = nullptr;
  bool is_read = false;  // no command is proposed, so nothing checks the call when it is applied
  FirstCheck first_check = FirstCheck::kFull;
  // Only a full check fills in these two.
  std::unique_ptr<google::protobuf::Message> request;  // a read's copy, for the second check
  std::string keys;                                    // for the audit log
};

}  // namespace raftkv::server
