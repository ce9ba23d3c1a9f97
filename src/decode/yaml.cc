#include "decode/yaml.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <bit>
#include <string_view>

namespace raftkv::decode {
namespace {

// Writes those characters as \uNNNN that act on a terminal, or that YAML forbids or takes for a
// line break. `text` is UTF-8. Line feeds stay.
std::string EscapeUnseen(std::string_view text) {
  constexpr std::string_view kNotInYaml = "\u2028\u2029\ufeff\ufffe\uffff";
  std::string out;
  while (!text.empty()) {
    const auto first = static_cast<unsigned char>(text.front());
    const std::string_view character = text.substr(0, std::max(std::countl_one(first), 1));
    text.remove_prefix(character.size());
    if (absl::ascii_isprint(first) || first == '\n' ||
        (EscapeControls(character) == character && !kNotInYaml.contains(character))) {
      out += character;
      continue;
    }
    const std::string quoted = Tree(character).dump(-1, ' ', /*ensure_ascii=*/true);
    out.append(quoted, 1, quoted.size() - 2);
  }
  return out;
}

// Errs on the side of quotes: YAML has many ways to write a number, a date or a truth value.
bool NeedsNoQuotes(const std::string& text) {
  constexpr std::string_view kWords[] = {"y",   "n",    "yes",   "no",  "on",
                                         "off", "true", "false", "null"};
  const auto is_harmless = [](char c) {
    return absl::ascii_isalnum(c) || std::string_view(" -_./:=@+,()").find(c) != std::string::npos;
  };
  return (absl::ascii_isalpha(text[0]) || text[0] == '/' || text[0] == '(') &&
         std::ranges::all_of(text, is_harmless) && text.back() != ' ' && text.back() != ':' &&
         !text.contains(": ") && std::ranges::count(kWords, absl::AsciiStrToLower(text)) == 0;
}

std::string Scalar(const Tree& tree) {
  const auto* const text = tree.get_ptr<const std::string*>();
  if (text != nullptr && NeedsNoQuotes(*text)) return *text;
  std::string line = ToOneLine(tree);
  // YAML 1.1 takes 1e+30 for a string.
  if (const size_t e = line.find('e');
      tree.is_number_float() && e != line.npos && !line.contains('.')) {
    line.insert(e, ".0");
  }
  return line;
}

bool FitsBlock(const std::string& text, size_t indent) {
  const size_t lines = std::ranges::count(text, '\n');
  const bool stays_small = lines * indent <= 4 * text.size();
  return lines > 0 && stays_small && !absl::ascii_isspace(text[0]) && !text.ends_with("\n\n") &&
         EscapeUnseen(text) == text;
}

bool HasParts(const Tree& tree) { return tree.is_structured() && !tree.empty(); }

// Continues the current line. Further lines get `indent`.
void AppendYaml(const Tree& tree, size_t indent, std::string* out) {
  if (tree.is_string() && FitsBlock(tree.get_ref<const std::string&>(), indent)) {
    std::string text = tree.get<std::string>();
    const bool ends_line = text.ends_with('\n');
    if (ends_line) text.pop_back();
    const std::string margin = "\n" + std::string(std::max<size_t>(indent, 2), ' ');
    *out += (ends_line ? "|" : "|-") + margin + absl::StrReplaceAll(text, {{"\n", margin}}) + "\n";
    return;
  }
  if (!HasParts(tree)) {
    *out += Scalar(tree) + "\n";
    return;
  }
  for (auto part = tree.begin(); part != tree.end(); ++part) {
    if (part != tree.begin()) out->append(indent, ' ');
    size_t inner = indent + 2;
    if (tree.is_array()) {
      *out += "- ";
    } else if (HasParts(*part)) {
      if (part->is_array()) inner = indent;
      *out += Scalar(part.key()) + ":\n" + std::string(inner, ' ');
    } else {
      *out += Scalar(part.key()) + ": ";
    }
    AppendYaml(*part, inner, out);
  }
}

}  // namespace

std::string ToYaml(const Tree& tree) {
  std::string out;
  AppendYaml(tree, 0, &out);
  return out;
}

std::string ToOneLine(const Tree& tree) { return EscapeUnseen(tree.dump()); }

}  // namespace raftkv::decode
