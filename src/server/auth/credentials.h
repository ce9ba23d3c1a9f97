// Holds what a client sends with a request to say who it is.
#pragma once

#include <string>

namespace raftkv::server {

// Holds the values as they came. Only the certificate has been checked, by TLS.
struct Credentials {
  std::string token;
  std::string certificate_name;  // the common name in the client's certificate; empty: none
  std::string address;           // where the client is, for the audit log
  std::string scope = {};  // set for a call that a member has relayed; see Tokens::CheckScoped

  // Returns whether the client has sent nothing that could name a user.
  bool empty() const { return token.empty() && certificate_name.empty(); }
};

}  // namespace raftkv::server
