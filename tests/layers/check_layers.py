#!/usr/bin/env python3
"""Checks from the sources what keeps the layers apart: who may include what (the table below is the
layer DAG of docs/internals/architecture.md), how long a file may get, that unit tests do not sleep,
that only admission refuses for lack of room, and that no code depends on an error's text.

usage: check_layers.py REPOSITORY      prints one line a violation; exits 1 if there is any
"""

import pathlib
import re
import sys

LINES_MAX = 600

# C++23's standard headers, and the C headers by their C++ names.
STD = frozenset("""
algorithm any array atomic barrier bit bitset cassert cctype cerrno cfenv cfloat charconv chrono
cinttypes climits clocale cmath compare complex concepts condition_variable coroutine csetjmp
csignal cstdarg cstddef cstdint cstdio cstdlib cstring ctime cuchar cwchar cwctype deque exception
execution filesystem format forward_list fstream functional future initializer_list iomanip ios
iosfwd iostream istream iterator latch limits list locale map memory memory_resource mutex new
numbers numeric optional ostream queue random ranges ratio regex scoped_allocator semaphore set
shared_mutex source_location span sstream stack stdexcept stop_token streambuf string string_view
strstream syncstream system_error thread tuple type_traits typeindex typeinfo unordered_map
unordered_set utility valarray variant vector version
expected flat_map flat_set generator mdspan print spanstream stacktrace stdfloat
""".split())

# The consensus core has no I/O, clock, threads or global randomness (DESIGN: a deterministic state
# machine), so it has no use for these.
IMPURE_STD = frozenset("""
atomic barrier chrono condition_variable csignal cstdio ctime execution filesystem fstream future
iostream istream latch mutex print random semaphore shared_mutex stacktrace stop_token syncstream thread
""".split())
IMPURE_COMMON = frozenset(["common/cli/help.h", "common/cli/parse.h", "common/log.h", "common/log_pause.h", "common/mailbox.h",
                           "common/progress/work_meter.h", "common/events/events.h", "common/events/event_file.h",
                           "common/events/packed_events.h",
                           "common/files/new_file.h", "common/random_id.h", "common/stop.h", "common/formats/terminal.h", "common/worker_pool.h"])

INTRINSICS = frozenset(["nmmintrin.h", "immintrin.h", "arm_acle.h", "sys/auxv.h"])
OPENSSL = frozenset(["openssl/asn1.h", "openssl/crypto.h", "openssl/err.h", "openssl/evp.h"])  # UTF-8, hex, hashes
POSIX = frozenset("""
dirent.h fcntl.h poll.h pthread.h signal.h sys/file.h sys/resource.h sys/mman.h sys/socket.h
sys/stat.h sys/statvfs.h sys/time.h sys/types.h sys/uio.h sys/un.h sys/wait.h unistd.h netdb.h netinet/in.h
netinet/tcp.h arpa/inet.h stdio.h sys/prctl.h sys/utsname.h termios.h malloc.h
""".split())

MESSAGES = r"(auth|kv|revisions|rights|rpc|rules|start)\.pb\.h"
ANYTHING = r".*"


class Layer:
    """What the files of a folder may include: headers of `own` folders, others by regex. The folder
    itself is among its own. "store/*" stands for store and every folder below it."""

    def __init__(self, own, system, generated=r"(?!)", std=STD, not_own=frozenset()):
        self.own = own
        self.system = re.compile(system + r"\Z")
        self.generated = re.compile(generated + r"\Z")
        self.std = std
        self.not_own = not_own

    def owns(self, folder):
        folder = "common" if folder.startswith("common/") else folder
        return any(folder == own or (own.endswith("/*") and (folder + "/").startswith(own[:-1]))
                   for own in self.own)


# A folder, from the lowest to the highest within each group; each may include those above it.
ENGINE = ["common", "store/files", "store/engine"]
STORE = [*ENGINE, "store/merges", "store/records", "store/rights", "store/live", "store/slices", "store/tables",
         "store/mvcc", "store/quotas", "store/snapshot", "store"]
ROOMS = "server/admission/rooms"
MEMBER = [*STORE, ROOMS, "raft", "wal", "datadir", "start", "replay", "backup/place", "backup", "server/health",
          "server/replica", "server/watch", "server/lease"]
SERVER = ["etcd", "tls", "rpc", "server/auth", "server/config", "server/net", "server/process", "server/view", "server/space",
          "server/snapshot", "server/peer", "server/admission", "server/loop", "server/upkeep", "server/backup", "server/jobs",
          "server/metrics", "server/activity", "server/api",
          "server/api/calls", "server/api/quotas", "server/grpc", "server/http", "server/node", "server"]
COMMON_SYSTEM = "(" + "|".join(map(re.escape, [*INTRINSICS, *OPENSSL])) + (
    r"|spdlog/.*|fmt/core\.h|absl/(strings|time)/.*|pthread\.h|sys/syscall\.h|unistd\.h"
    r"|google/protobuf/text_format\.h)")
STORE_SYSTEM = r"(rocksdb|google/protobuf|openssl)/.*|(xxhash|zstd)\.h"

LAYERS = {
    "common": Layer(["common"], COMMON_SYSTEM),
    "common/cli": Layer(["common"], r"(CLI|absl/strings)/.*|fmt/core\.h"),
    "common/files": Layer(["common"], r"(?!)"),
    "common/net": Layer(["common"], r"(?!)"),
    "decode": Layer(["decode", "common"], r"(google/protobuf|nlohmann|absl/(strings|time))/.*|fmt/core\.h"),
    "tls": Layer(["tls", "common"], r"(openssl|grpcpp|absl/strings)/.*"),
    "rpc": Layer(["rpc", "tls", ROOMS, "common"], r"(openssl|nghttp2)/.*|(zlib|sys/epoll|sys/eventfd)\.h"),
    "raft": Layer(["raft", "common"], r"(?!)", std=STD - IMPURE_STD, not_own=IMPURE_COMMON),
    "store/files": Layer(ENGINE[:2], r"rocksdb/.*|xxhash\.h"),
    "store/engine": Layer(ENGINE, r"(rocksdb|spdlog)/.*"),
    "wal": Layer(["wal", "raft", *ENGINE], r"rocksdb/.*"),
    **{folder: Layer(STORE[:STORE.index(folder) + 1], STORE_SYSTEM, MESSAGES)
       for folder in STORE[3:]},
    "datadir": Layer([*STORE, "raft", "wal", "datadir"], r"(?!)", MESSAGES),
    "start": Layer([*STORE, "raft", "wal", "datadir", "backup/*", "start"],
                   r"fmt/core\.h|absl/(strings|time)/.*", MESSAGES,
                   std=STD - {"thread", "future", "filesystem", "fstream", "random"}),
    "replay": Layer(["replay", "raft", "wal", *STORE], r"fmt/core\.h"),
    "backup/place": Layer(["backup/place", "common"], r"(CLI|curl|openssl|fmt|absl)/.*|(pugixml|tinyxml2|expat)\.h(pp)?"),
    "backup": Layer(["backup/*", "replay", "raft", "wal", *STORE], r"fmt/core\.h|absl/(strings|time)/.*"),
    "etcd": Layer(["etcd", "raft", "wal", *STORE], STORE_SYSTEM + r"|fmt/core\.h|nlohmann/.*",
                  MESSAGES + r"|etcd_files\.pb\.h"),
    # Judges from the outside: it must not share a mistake with what it judges.
    "check": Layer(["check", "common"], r"nlohmann/.*"),
    # One member without threads and network, which the simulator runs too.
    "server/replica": Layer(MEMBER[:-2], r"(?!)"),
    "server/health": Layer(["common", "raft", "server/health"], r"(?!)", std=STD - IMPURE_STD | {"chrono"},
                           not_own=IMPURE_COMMON),
    "server/watch": Layer([*STORE, ROOMS, "server/watch"], r"(?!)", MESSAGES),
    "server/lease": Layer([*STORE, ROOMS, "server/replica", "server/lease"], r"(?!)", MESSAGES),
    ROOMS: Layer(["common", ROOMS], r"(?!)", std=STD - IMPURE_STD | {"atomic", "chrono"}, not_own=IMPURE_COMMON),
    **{folder: Layer([*MEMBER, *SERVER[:SERVER.index(folder) + 1]], ANYTHING, ANYTHING)
       for folder in SERVER[3:]},
    "server/activity": Layer([*MEMBER, *SERVER[:SERVER.index("server/api")], "decode"], ANYTHING, ANYTHING),
    # These serve every protocol alike, so they know none.
    "server/admission": Layer([*MEMBER, "rpc", "server/auth", "server/snapshot", "server/admission"],
                              r"(?!grpc|httplib|nghttp2).*",
                              r"\w+\.pb\.h"),
    **{folder: Layer([*MEMBER, *SERVER[:SERVER.index("server/api")], "server/api/*"],
                     r"(?!grpc|httplib|nghttp2).*", r"\w+\.pb\.h")
       for folder in ("server/api", "server/api/calls", "server/api/locks", "server/api/monitor", "server/api/ranges",
                      "server/api/quotas")},
    **{folder: Layer([*MEMBER, *SERVER[:SERVER.index("server/http")], "server/api/ranges", "server/http/*", "decode"],
                     ANYTHING, ANYTHING)
       for folder in ("server/http", "server/http/gateway", "server/http/wire")},
    "sim": Layer(["sim/*", "backup/*", *MEMBER, "server/config", "server/view", "server/snapshot", "server/jobs",
                  "server/admission", "server/auth", "server/loop", "server/api/*"],
                 ANYTHING, ANYTHING, not_own=frozenset(["server/loop/raft_loop.h"])),
    # Knows a node only from outside: by its client API, its process and its files.
    "torture": Layer(["torture/*", "tools/client", "tools/ctl", "tools/support", "check", "tls", "common"], ANYTHING,
                     ANYTHING),
    "powercut": Layer([], ANYTHING),
    "tools/client": Layer(["tools/client", "tools/support", "tls", "common"], ANYTHING, ANYTHING),
    "tools": Layer(["tools/*", "check", "decode", "tls", "raft", "wal", "datadir", "start", "replay", "backup/*", "etcd",
                    *STORE], ANYTHING, ANYTHING),
}

INCLUDE = re.compile(r"\s*#\s*include\s*(.*)")
INCLUDE_NAME = re.compile(r'(?:<([^>]+)>|"([^"]+)")')
SLEEP = re.compile(r"\b(sleep_for|sleep_until|usleep|nanosleep|sleep)\s*\(")
# A reader of one table file may make its own iterator: it can't drop an error between tables.
RAW_ITERATOR = re.compile(r"(?<!reader\.)\bNewIterators?\s*\(")
ITERATOR_HOME = "src/store/engine/iterator.cc"
# Matches code that asks the memory budget what fits, or notes a refusal. The keeper asks only to size the caches.
DECIDES_ON_ROOM = re.compile(
    r"[.>](SpareBytes|HeadroomBytes|IsShort|RoomFor|TryTake|TakeReserve)\(|\(Limit::\w+,|\brefusals\(\)\.(Note|Refuse)")
DECIDERS = ("src/server/admission/", "src/server/node/memory_keeper.cc")
SLEEPLESS_TESTS = ("raft", "wal", "store")

# An error's text, by the names that it has in this code.
MESSAGE = r"(?:\b(?:message|error_message|cancel_reason|what|getState)\(\)|status(?:\(\))?\.ToString\(\))"
MESSAGE_NAME = r"\b(?:\w+_)?(?:message|error|reason|why|refusal)_?\b"
MESSAGE_COPY = re.compile(rf"\b(\w+)\s*(?:=|\()\s*[\w.>()-]*{MESSAGE}\)?;")
# The files that may look into messages, and why.
MESSAGE_READERS = {
    "src/backup/verify.cc": "does not report the same fault twice",
    "src/common/errors/wire_texts.cc": "the table",
    "src/server/config/options.cc": "adds the config file's line to a message that names a flag",
    "src/server/peer/first_start_wait.cc": "gRPC tells only in words why it refuses a certificate",
    "src/sim/machine/seams.cc": "a failed check has no Status",
    "src/tls/certificate_files.cc": "does not log the same line twice",
    "src/tools/client/watch_client.cc": "shortens a message for people",
    "src/tools/dump/rebuild/timeline.cc": "shortens a message for people",
    "src/torture/backup/backup_proof.cc": "follows the advice that raftkvctl prints",
    "src/torture/reports/wording.cc": "shortens a message for people",
}


def layer_of(path):
    """The name of a file's layer, given by its parts below src: that of the deepest folder that has
    one, but a folder below store or server needs its own."""
    folder = "/".join(path.parts[:-1])
    if folder in LAYERS or path.parts[0] in ("store", "server"):
        return folder
    return path.parts[0]


def include_problem(name, quoted, layer_name):
    """Why a file of this layer may not include `name`, or None."""
    layer = LAYERS[layer_name]
    if quoted and "/" in name and not name.startswith("."):
        if name in layer.not_own:
            return f"{layer_name} must stay free of threads: it may not include {name}"
        if layer.owns(name.rsplit("/", 1)[0]):
            return None
        return f"{layer_name} may not include {name}"
    if quoted:
        if layer.generated.match(name):
            return None
        return f"{layer_name} may not include {name} (own headers are named from src/)"
    if name in STD:
        if name in layer.std:
            return None
        return f"{layer_name} is deterministic and does no I/O: it may not include <{name}>"
    if name in POSIX and layer_name not in ("common", "raft"):
        return None
    if layer.system.match(name):
        return None
    return f"{layer_name} may not include <{name}>"


def check_file(root, path):
    relative = path.relative_to(root)
    below_src = path.relative_to(root / "src")
    layer_name = layer_of(below_src)
    lines = path.read_text(errors="replace").splitlines()
    if layer_name not in LAYERS:
        yield f"{relative}:1: no layer is called {layer_name}"
        return
    if len(lines) > LINES_MAX:
        yield f"{relative}:{len(lines)}: {len(lines)} lines; the most is {LINES_MAX}"
    for number, line in enumerate(lines, 1):
        if RAW_ITERATOR.search(line.split("//")[0]) and str(relative) != ITERATOR_HOME:
            yield f"{relative}:{number}: this iterator may drop read errors: use store/engine/iterator.h"
        if DECIDES_ON_ROOM.search(line.split("//")[0]) and not str(relative).startswith(DECIDERS):
            yield f"{relative}:{number}: only server/admission decides whether there is room"
        include = INCLUDE.match(line)
        if include is None:
            continue
        name = INCLUDE_NAME.match(include.group(1))
        if name is None:
            yield f"{relative}:{number}: an #include whose name can't be read"
            continue
        problem = include_problem(name.group(1) or name.group(2), name.group(2) is not None,
                                  layer_name)
        if problem is not None:
            yield f"{relative}:{number}: {problem}"


def check_messages(root, path):
    """Finds code that searches or compares an error's text. Comparing with ErrX() does that too."""
    relative = str(path.relative_to(root))
    if relative in MESSAGE_READERS:
        return
    code = re.sub(r"(?m)(^|[ ])//.*", "", path.read_text(errors="replace"))
    copies = "".join(rf"|\b{name}\b" for name in sorted(set(MESSAGE_COPY.findall(code))))
    text = f"(?:{MESSAGE}|{MESSAGE_NAME}{copies})"
    uses = (rf"{text}\)?\s*\.(?:r?find|starts_with|ends_with|contains|compare)\(",
            rf"\b(?:StrContains|StartsWith|EndsWith|strstr|strcmp|regex_search|regex_match)\w*\([^,;]*{text}",
            rf"{MESSAGE}\)?\s*[!=]=(?!\s*Reason::)", rf"[!=]=\s*[\w.>()-]*{MESSAGE}", rf'{text}\s*[!=]=\s*"',
            r"[!=]=\s*Err[A-Z]\w*\(", r"\bErr[A-Z]\w*\(\)\s*[!=]=")
    for number in sorted({code.count("\n", 0, use.start()) + 1 for use in re.finditer("|".join(uses), code)}):
        yield f"{relative}:{number}: this depends on an error's text: use Status::reason() or ReasonOfText"


def check_sleeps(root):
    for folder in SLEEPLESS_TESTS:
        for path in cpp_files(root / "tests" / folder):
            for number, line in enumerate(path.read_text(errors="replace").splitlines(), 1):
                if SLEEP.search(line.split("//")[0]):
                    yield f"{path.relative_to(root)}:{number}: a unit test sleeps: drive time instead"


def cpp_files(folder):
    return sorted(p for p in folder.rglob("*") if p.suffix in (".h", ".cc", ".cpp", ".hpp"))


def check(root):
    """Every violation in the repository at `root`, as "file:line: what"."""
    root = pathlib.Path(root).resolve()
    files = cpp_files(root / "src")
    if not files:
        raise SystemExit(f"check_layers: no sources under {root}/src")
    problems = [problem for path in files for problem in check_file(root, path)]
    problems += [problem for path in files for problem in check_messages(root, path)]
    return problems + list(check_sleeps(root))


def main():
    if len(sys.argv) != 2:
        raise SystemExit(__doc__)
    problems = check(sys.argv[1])
    print("\n".join(problems), end="\n" if problems else "")
    raise SystemExit(1 if problems else 0)


if __name__ == "__main__":
    main()
