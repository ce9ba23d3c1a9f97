#include "tools/ctl/requests.h"

#include <absl/strings/ascii.h>

#include <utility>

#include "common/cli/cli11.h"
#include "common/formats/integer.h"
#include "common/formats/moment.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::RangeRequest;

void AddRangeFlags(CLI::App* app, KeyFlags* flags, const std::string& verb) {
  app->add_flag("--prefix", flags->prefix, verb + " every key that starts with KEY");
  app->add_flag("--from-key", flags->from_key, verb + " every key from KEY on, in byte order");
}

void AddKeyArguments(CLI::App* app, KeyFlags* flags, const std::string& verb) {
  app->add_option("key", flags->key, "The key, or where the range starts")->required();
  app->add_option("range_end", flags->range_end, "Where the range ends (not included)");
  AddRangeFlags(app, flags, verb);
}

struct KeyRange {
  std::string key;
  std::string range_end;
};

StatusOr<KeyRange> ToKeyRange(const KeyFlags& flags, WordEncoding encoding) {
  if (flags.prefix && flags.from_key) {
    return InvalidArgument("--prefix and --from-key can't be used together");
  }
  if ((flags.prefix || flags.from_key) && flags.range_end) {
    return InvalidArgument("a range end can't be used with --prefix or --from-key");
  }
  KeyRange out;
  RAFTKV_ASSIGN_OR_RETURN(out.key, DecodeWord(flags.key, encoding));
  if (flags.range_end) {
    RAFTKV_ASSIGN_OR_RETURN(out.range_end, DecodeWord(*flags.range_end, encoding));
    return out;
  }
  if (!flags.prefix && !flags.from_key) return out;
  // The empty key is not a key; the range of all keys starts at the smallest one there can be.
  const bool all = out.key.empty();
  if (all) out.key.assign(1, '\0');
  out.range_end = flags.from_key || all ? std::string(1, '\0') : PrefixEnd(out.key);
  return out;
}

Status SetSort(const GetFlags& flags, RangeRequest* request) {
  const std::string order = absl::AsciiStrToUpper(flags.order);
  if (order == "ASCEND") {
    request->set_sort_order(RangeRequest::ASCEND);
  } else if (order == "DESCEND") {
    request->set_sort_order(RangeRequest::DESCEND);
  } else if (!order.empty()) {
    return InvalidArgument("unknown sort order '" + flags.order + "' (ASCEND or DESCEND)");
  }
  if (flags.sort_by.empty()) return Status::Ok();
  const std::string name = absl::AsciiStrToUpper(flags.sort_by);
  RangeRequest::SortTarget target = RangeRequest::MOD;
  if (name != "MODIFY" && !RangeRequest::SortTarget_Parse(name, &target)) {
    return InvalidArgument("unknown sort target '" + flags.sort_by +
                           "' (CREATE, KEY, MODIFY, VALUE or VERSION)");
  }
  request->set_sort_target(target);
  // Without an order the target would have no effect.
  if (order.empty()) request->set_sort_order(RangeRequest::ASCEND);
  return Status::Ok();
}

}  // namespace

StatusOr<std::string> DecodeWord(const std::string& word, WordEncoding encoding) {
  if (encoding == WordEncoding::kBytes) return word;
  std::optional<std::string> bytes = FromHex(word);
  if (!bytes) return InvalidArgument("'" + word + "' is not hexadecimal");
  return *std::move(bytes);
}

Status CheckAtIsWhole(const std::string& at, const KeyFlags& keys) {
  if (!keys.range_end || at.contains(':') || at.contains("ago")) return Status::Ok();
  for (const std::string& word : {keys.key, *keys.range_end}) {
    const size_t colon = word.find_first_not_of("0123456789");
    const bool is_clock = (colon == 1 || colon == 2) && word[colon] == ':';
    if (word == "ago" || (is_clock && ParseMoment(at + " " + word, NowMs()).ok())) {
      return InvalidArgument("put the time in quotes: --at '" + at + " " + word + "'");
    }
  }
  return Status::Ok();
}

void AddPutArguments(CLI::App* app, PutFlags* flags) {
  app->add_option("key", flags->key, "The key")->required();
  app->add_option("value", flags->value, "The value; without it, all of standard input");
  app->add_option("--lease", flags->lease, "Lease to attach, in hexadecimal");
  app->add_flag("--prev-kv", flags->prev_kv, "Also print the key and value before the change");
  app->add_flag("--ignore-value", flags->ignore_value, "Keep the value the key has");
  app->add_flag("--ignore-lease", flags->ignore_lease, "Keep the lease the key has");
}

void AddGetArguments(CLI::App* app, GetFlags* flags) {
  AddKeyArguments(app, &flags->keys, "Get");
  app->add_option("--limit", flags->limit, "Maximum number of keys (0: all)");
  CLI::Option* revision =
      app->add_option("--rev", flags->revision, "As of this revision (0: the newest)");
  cli::AddAtOption(app, &flags->at, "As of this point")->excludes(revision);
  app->add_flag("--keys-only", flags->keys_only, "Keys without values");
  app->add_flag("--count-only", flags->count_only, "Only how many keys there are");
  app->add_flag("--print-value-only", flags->print_value_only,
                "Values without keys (simple output)");
  app->add_option("--sort-by", flags->sort_by, "CREATE, KEY, MODIFY, VALUE or VERSION");
  app->add_option("--order", flags->order, "ASCEND or DESCEND");
  app->add_option("--consistency", flags->consistency,
                  "l: linearizable; s: serializable, from the node asked, maybe stale");
  app->add_flag("--stream", flags->stream,
                "Print keys as they arrive, all from the same revision. This is the default, "
                "except for table output and for any order but ascending by key; --stream=false "
                "reads all keys in one request");
}

void AddDelArguments(CLI::App* app, DelFlags* flags) {
  AddKeyArguments(app, &flags->keys, "Delete");
  app->add_flag("--prev-kv", flags->prev_kv, "Also print what was deleted");
}

void AddWatchOptions(CLI::App* app, WatchFlags* flags) {
  AddRangeFlags(app, &flags->keys, "Watch");
  CLI::Option* revision = app->add_option("--rev", flags->revision,
                                          "Start with the changes of this revision (0: from now)");
  cli::AddAtOption(app, &flags->at, "Start with the first change after this point")
      ->excludes(revision);
  app->add_flag("--times", flags->times, "Also print when each change was made");
  app->add_flag("--prev-kv", flags->prev_kv, "Also print the key and value before each change");
  app->add_flag("--progress-notify", flags->progress_notify,
                "Print the revision now and then when nothing has changed");
}

StatusOr<etcdserverpb::PutRequest> ToPut(const PutFlags& flags, WordEncoding encoding,
                                         const std::function<std::string()>& read_value) {
  etcdserverpb::PutRequest request;
  RAFTKV_ASSIGN_OR_RETURN(*request.mutable_key(), DecodeWord(flags.key, encoding));
  if (flags.ignore_value) {
    if (flags.value) return InvalidArgument("a value can't be given with --ignore-value");
  } else if (flags.value) {
    RAFTKV_ASSIGN_OR_RETURN(*request.mutable_value(), DecodeWord(*flags.value, encoding));
  } else if (read_value) {
    *request.mutable_value() = read_value();
  } else {
    return InvalidArgument("put needs a value");
  }
  RAFTKV_ASSIGN_OR_RETURN(const int64_t lease, ParseLeaseId(flags.lease));
  request.set_lease(lease);
  request.set_prev_kv(flags.prev_kv);
  request.set_ignore_value(flags.ignore_value);
  request.set_ignore_lease(flags.ignore_lease);
  return request;
}

StatusOr<RangeRequest> ToRange(const GetFlags& flags, WordEncoding encoding) {
  if (flags.at) return InvalidArgument("--at can't be used in a transaction; use --rev");
  RangeRequest request;
  RAFTKV_ASSIGN_OR_RETURN(KeyRange range, ToKeyRange(flags.keys, encoding));
  request.set_key(std::move(range.key));
  request.set_range_end(std::move(range.range_end));
  if (flags.consistency == "s") {
    request.set_serializable(true);
  } else if (flags.consistency != "l") {
    return InvalidArgument("unknown consistency '" + flags.consistency + "' (l or s)");
  }
  if (flags.keys_only && flags.count_only) {
    return InvalidArgument("--keys-only and --count-only can't be used together");
  }
  if (flags.print_value_only && (flags.keys_only || flags.count_only)) {
    return InvalidArgument("--print-value-only can't be used with --keys-only or --count-only");
  }
  request.set_limit(flags.limit);
  request.set_revision(flags.revision);
  request.set_keys_only(flags.keys_only);
  request.set_count_only(flags.count_only);
  RAFTKV_RETURN_IF_ERROR(SetSort(flags, &request));
  return request;
}

StatusOr<etcdserverpb::DeleteRangeRequest> ToDelete(const DelFlags& flags, WordEncoding encoding) {
  etcdserverpb::DeleteRangeRequest request;
  RAFTKV_ASSIGN_OR_RETURN(KeyRange range, ToKeyRange(flags.keys, encoding));
  request.set_key(std::move(range.key));
  request.set_range_end(std::move(range.range_end));
  request.set_prev_kv(flags.prev_kv);
  return request;
}

StatusOr<etcdserverpb::WatchCreateRequest> ToWatch(const WatchFlags& flags, WordEncoding encoding) {
  etcdserverpb::WatchCreateRequest request;
  RAFTKV_ASSIGN_OR_RETURN(KeyRange range, ToKeyRange(flags.keys, encoding));
  if (range.key.empty()) return InvalidArgument("the key is empty (--prefix '' is every key)");
  if (flags.revision < 0) return InvalidArgument("--rev can't be negative");
  request.set_key(std::move(range.key));
  request.set_range_end(std::move(range.range_end));
  request.set_start_revision(flags.revision);
  request.set_prev_kv(flags.prev_kv);
  request.set_progress_notify(flags.progress_notify);
  return request;
}

void AddPermissionKeys(CLI::App* app, KeyFlags* flags) { AddKeyArguments(app, flags, "Apply to"); }

StatusOr<authpb::Permission> ToPermission(const std::string& type, const KeyFlags& keys,
                                          WordEncoding encoding) {
  authpb::Permission::Type known = authpb::Permission::READ;
  if (!type.empty() && !authpb::Permission::Type_Parse(absl::AsciiStrToUpper(type), &known)) {
    return InvalidArgument("unknown permission '" + type + "' (read, write or readwrite)");
  }
  RAFTKV_ASSIGN_OR_RETURN(KeyRange range, ToKeyRange(keys, encoding));
  if (range.key.empty()) {
    return InvalidArgument("the key is empty; --prefix with an empty key means all keys");
  }
  authpb::Permission permission;
  permission.set_permtype(known);
  permission.set_key(std::move(range.key));
  permission.set_range_end(std::move(range.range_end));
  return permission;
}

StatusOr<uint64_t> ParseMemberId(const std::string& text) {
  const uint64_t id = ParseInteger<uint64_t>(text, 16).value_or(0);
  if (id == 0) {
    return InvalidArgument("'" + text + "' is not a member id (see raftkvctl member list)");
  }
  return id;
}

StatusOr<int64_t> ParseLeaseId(const std::string& text) {
  if (const std::optional<int64_t> id = ParseInteger<int64_t>(text, 16)) return *id;
  std::string advice = "a hexadecimal number";
  // Decimal ids are not taken, because a shorter one would silently be read as hexadecimal.
  if (const int64_t decimal = ParseInteger<int64_t>(text).value_or(0); decimal > 0) {
    advice +=
        "; if this one is decimal, as in JSON, write " + IdText(static_cast<uint64_t>(decimal));
  }
  return InvalidArgument("bad lease id '" + text + "' (" + advice + ")");
}

}  // namespace raftkv::tools::ctl
