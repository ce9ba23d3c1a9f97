// Holds the advice that errors of several layers end with.
#pragma once

#include <atomic>

namespace raftkv {

// Whoever finds damage can't know whether another member has the data, so this must be safe either way.
inline constexpr char kDamageRemedy[] =
    "keep the directory. Unless other members have the data, restore it from a backup, or get what "
    "is readable with raftkv-dump salvage";

// Is appended to each error about a full disk. A tool sets it once it has temporary files, which the
// code that writes them can't tell from others. The text must last until the process ends.
inline std::atomic<const char*> full_disk_remedy{""};

}  // namespace raftkv
