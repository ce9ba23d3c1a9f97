// Keeps text that others wrote, such as keys and names, from acting on a terminal or forging lines
// in a log.
#pragma once

#include <string>
#include <string_view>

namespace raftkv {

// Writes control characters, and bytes that are not UTF-8, as \n, \r, \t or \xNN. So it does with
// the characters that change the direction of text. All other text stays as it is.
std::string EscapeControls(std::string_view text);

// From now on, escapes what std::cout and std::cerr send to a terminal, except for line ends and
// tabs. Output to a file or a pipe stays raw. Call it once, at the start of main.
void ProtectTerminal();

// Sends the program's own control characters to standard output, past that protection.
void WriteTerminalControls(std::string_view controls);

}  // namespace raftkv
