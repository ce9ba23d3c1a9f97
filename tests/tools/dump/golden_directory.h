// Makes the directories in tests/testdata: together they have every kind of record there is.
#pragma once

#include <string>

namespace raftkv::tools::dump {

// The node that the directory belongs to: raftkvd --name and --initial-cluster-token.
inline constexpr char kGoldenName[] = "n1";
inline constexpr char kGoldenToken[] = "golden";

// `path` must not exist; `scratch` is an empty directory to work in. As a crash leaves it. What it
// holds is always the same; the files' own times and numbers need not be.
void MakeGoldenDirectory(const std::string& path, const std::string& scratch);

// Another one, with leases and all commands about them (golden-v1-leases). The first is as versions
// without leases wrote it.
void MakeGoldenLeases(const std::string& path);

// Another one, with users, roles and commands that name their user (golden-v1-users).
void MakeGoldenUsers(const std::string& path);

}  // namespace raftkv::tools::dump
