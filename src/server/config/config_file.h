// Reads a config file: raftkv's in TOML, or etcd's in YAML. The content tells which it is.
#pragma once

#include <map>
#include <string>

#include "common/status.h"
#include "server/config/settings.h"
#include "server/config/stray_spaces.h"

namespace raftkv::server {

// Opens each file only once, because it may be a pipe.
class ConfigFiles {
 public:
  // Returns the settings in the file. Errors and warnings name the file, the line and the key.
  StatusOr<Settings> Read(const std::string& path, const KnownFlags& flags, StraySpaces spaces);

 private:
  std::map<std::string, StatusOr<std::string>> texts_;  // by path
};

// Does the same for a file's content. Errors and warnings begin with the line.
StatusOr<Settings> ReadConfigText(std::string text, const KnownFlags& flags,
                                  StraySpaces spaces = StraySpaces::kIgnored);

}  // namespace raftkv::server
