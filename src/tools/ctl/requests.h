// Turns command-line words into requests. The same definitions serve the subcommands and the lines
// of a transaction, so that both take the same options.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/cli/point_flag.h"
#include "common/status.h"
#include "common/usage/prefix_end.h"
#include "rpc.pb.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace raftkv::tools::ctl {

// Selects the keys of a command: one key, a range, or all keys with a prefix.
struct KeyFlags {
  std::string key;
  std::optional<std::string> range_end;
  bool prefix = false;
  bool from_key = false;
};

struct PutFlags {
  std::string key;
  std::optional<std::string> value;  // without it: standard input, where there is one
  std::string lease = "0";           // hexadecimal, as etcdctl prints leases
  bool prev_kv = false;
  bool ignore_value = false;
  bool ignore_lease = false;
};

struct GetFlags {
  KeyFlags keys;
  int64_t limit = 0;
  int64_t revision = 0;
  std::optional<cli::GivenPoint> at;  // ToRange refuses it, because only a server can look it up
  bool keys_only = false;
  bool count_only = false;
  bool print_value_only = false;
  std::string sort_by;
  std::string order;
  std::string consistency = "l";
  bool stream = true;
};

struct DelFlags {
  KeyFlags keys;
  bool prev_kv = false;
};

struct WatchFlags {
  KeyFlags keys;
  int64_t revision = 0;
  std::optional<cli::GivenPoint> at;  // the caller of ToWatch looks it up
  bool times = false;
  bool prev_kv = false;
  bool progress_notify = false;
};

// Refuses a time that the shell has split, so that its second half was taken for a key.
Status CheckAtIsWhole(const std::string& at, const KeyFlags& keys);

void AddPutArguments(CLI::App* app, PutFlags* flags);
void AddGetArguments(CLI::App* app, GetFlags* flags);
void AddDelArguments(CLI::App* app, DelFlags* flags);
// Adds only the options. The caller adds the positional arguments, whose meaning depends on --.
void AddWatchOptions(CLI::App* app, WatchFlags* flags);

// Adds arguments for the keys of a permission.
void AddPermissionKeys(CLI::App* app, KeyFlags* flags);

// Says how words on the command line become bytes.
enum class WordEncoding {
  kBytes,  // as they are
  kHex,    // two hex digits a byte
};

// Returns the bytes that a word stands for, or kInvalidArgument.
StatusOr<std::string> DecodeWord(const std::string& word, WordEncoding encoding);

// Build a request from flags. Each returns kInvalidArgument if the flags contradict each other or a
// word can't be decoded. A put without a value calls `read_value`, and fails if that function is
// empty.
StatusOr<etcdserverpb::PutRequest> ToPut(const PutFlags& flags, WordEncoding encoding,
                                         const std::function<std::string()>& read_value);
StatusOr<etcdserverpb::RangeRequest> ToRange(const GetFlags& flags, WordEncoding encoding);
StatusOr<etcdserverpb::DeleteRangeRequest> ToDelete(const DelFlags& flags, WordEncoding encoding);
StatusOr<etcdserverpb::WatchCreateRequest> ToWatch(const WatchFlags& flags, WordEncoding encoding);

// Builds a permission. `type` is read, write, readwrite, or empty where it does not matter.
StatusOr<authpb::Permission> ToPermission(const std::string& type, const KeyFlags& keys,
                                          WordEncoding encoding);

// Parses a member id as `member list` prints it. Returns kInvalidArgument for anything else.
StatusOr<uint64_t> ParseMemberId(const std::string& text);

// Parses a lease id in hexadecimal, as etcdctl prints it. Returns kInvalidArgument otherwise.
StatusOr<int64_t> ParseLeaseId(const std::string& text);

using raftkv::PrefixEnd;

}  // namespace raftkv::tools::ctl
