// Lists the files of the web page. cmake/EmbedWebFiles.cmake generates the definition.
#pragma once

#include <span>
#include <string_view>

namespace raftkv::server {

struct WebFile {
  std::string_view name;
  std::string_view content;
};

// Returns all files. They stay valid until the process ends.
std::span<const WebFile> WebFiles();

}  // namespace raftkv::server
