#include "tools/client/password.h"

#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iostream>

#include <CLI/CLI.hpp>

#include "common/formats/saved_text.h"

namespace raftkv::tools::ctl {
namespace {

// While it lives, the terminal neither shows what is typed nor turns Ctrl-C into a signal, which
// could end the program and leave the terminal like this.
class SilentTerminal {
 public:
  SilentTerminal() {
    tcgetattr(STDIN_FILENO, &before_);
    termios silent = before_;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO | ICANON | ISIG);
    silent.c_cc[VMIN] = 1;
    silent.c_cc[VTIME] = 0;
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
  }
  ~SilentTerminal() { tcsetattr(STDIN_FILENO, TCSADRAIN, &before_); }
  SilentTerminal(const SilentTerminal&) = delete;
  SilentTerminal& operator=(const SilentTerminal&) = delete;

 private:
  termios before_{};
};

StatusOr<std::string> AskAtTerminal(const std::string& prompt) {
  constexpr char kCtrlC = 3;
  constexpr char kCtrlD = 4;
  constexpr char kCtrlU = 21;
  constexpr char kDelete = 127;
  // First, since people and scripts type as soon as they see the prompt.
  const SilentTerminal silent;
  std::cerr << prompt << std::flush;
  std::string typed;
  for (;;) {
    char c = 0;
    const ssize_t n = read(STDIN_FILENO, &c, 1);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0 || c == kCtrlC || c == kCtrlD) return Status(Code::kCancelled, "no password given");
    if (c == '\n' || c == '\r') return typed;
    if (c == kCtrlU) {
      typed.clear();
    } else if (c != kDelete && c != '\b') {
      typed += c;
    } else if (!typed.empty()) {
      typed.pop_back();
    }
  }
}

// Prints `prompt` and reads a password from the terminal, which does not show it. If standard input
// is no terminal, prints nothing and reads the next line from there. kCancelled if the user gave
// up.
StatusOr<std::string> AskPassword(const std::string& prompt) {
  if (isatty(STDIN_FILENO) != 0) {
    StatusOr<std::string> typed = AskAtTerminal(prompt);
    std::cerr << std::endl;
    return typed;
  }
  std::string line;
  static LineReader lines(&std::cin);  // a command may read two passwords
  if (!lines.Next(&line)) {
    return InvalidArgument("a password is needed, but standard input has none");
  }
  return line;
}

}  // namespace

StatusOr<std::string> AskNewPassword(const std::string& user, bool is_interactive) {
  RAFTKV_ASSIGN_OR_RETURN(std::string password, AskPassword("New password of " + user + ": "));
  if (is_interactive && isatty(STDIN_FILENO) != 0) {
    RAFTKV_ASSIGN_OR_RETURN(const std::string again, AskPassword("The same password again: "));
    if (again != password) return InvalidArgument("the two passwords differ");
  }
  if (password.empty()) return InvalidArgument("the password must not be empty");
  return password;
}

void HideArguments(int argc, char** argv) {
  for (int i = 1; i < argc; ++i) std::memset(argv[i], 0, std::strlen(argv[i]));
}

void AddLoginOptions(CLI::App* app, LoginFlags* flags) {
  app->add_option("--user", flags->user,
                  "Log in as this user, NAME or NAME:PASSWORD; without a password, asks for it")
      ->envname("RAFTKVCTL_USER");
  app->add_option("--password", flags->password,
                  "Password for --user, which must then be just the name")
      ->envname("RAFTKVCTL_PASSWORD");
}

StatusOr<std::shared_ptr<Login>> MakeLogin(const LoginFlags& flags) {
  if (flags.user.empty()) {
    if (flags.password.empty()) return std::shared_ptr<Login>();
    return InvalidArgument("--password needs --user");
  }
  const size_t colon = flags.password.empty() ? flags.user.find(':') : std::string::npos;
  const std::string name = flags.user.substr(0, colon);
  if (name.empty()) return InvalidArgument("--user: the name is missing");
  if (colon == std::string::npos && flags.password.empty()) {
    return std::make_shared<Login>(name,
                                   [name] { return AskPassword("Password of " + name + ": "); });
  }
  const std::string password =
      colon == std::string::npos ? flags.password : flags.user.substr(colon + 1);
  return std::make_shared<Login>(name, [password] { return password; });
}

}  // namespace raftkv::tools::ctl
