// Log entries about users and rights, for the tests of raftkv-dump.
#pragma once

#include <string>
#include <vector>

#include "tools/dump/dump_fixture.h"

namespace raftkv::tools::dump {

// Secrets that no command may show.
inline constexpr char kHashOfAlice[] = "$2b$04$hash-of-alice";
inline constexpr char kTokenKey[] = "the-key-that-signs-tokens";

// Makes the users root (role root), alice (role reader) and certificate (no password), and turns
// authentication on. reader may read [a, c), and read and write everything from z on. There are
// nine entries from `first` on, all of term 2; the auth revision is then 9.
std::vector<Entry> UserEntries(uint64_t first);

Entry DisableAuth(uint64_t index);

// A put by a user who is logged in.
Entry PutBy(const std::string& user, uint64_t index, const std::string& key,
            const std::string& value, const store::SessionRef& session = {});

}  // namespace raftkv::tools::dump
