# Writes a C++ file that contains the web page's files (src/server/http/web_files.h).
# Usage: cmake -DFILES=a;b -DOUTPUT=web_files.cc -P EmbedWebFiles.cmake
set(entries "")
foreach(path IN LISTS FILES)
  cmake_path(GET path FILENAME name)
  file(READ ${path} digits HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" escaped "${digits}")
  string(APPEND entries "      {\"${name}\", \"${escaped}\"sv},\n")
endforeach()
file(WRITE ${OUTPUT} "#include \"server/http/web_files.h\"

std::span<const raftkv::server::WebFile> raftkv::server::WebFiles() {
  using namespace std::string_view_literals;
  static constexpr WebFile kFiles[] = {
${entries}  };
  return kFiles;
}
")
