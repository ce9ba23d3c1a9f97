#include "decode/differences.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>
#include <utility>

#include "decode/yaml.h"

namespace raftkv::decode {
namespace {

// Every difference repeats its path, so a long one is cut.
constexpr size_t kPathBytesMax = 1000;

bool IsWord(const std::string& text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '-';
  });
}

std::string Below(const std::string& path, const std::string& step) {
  if (path.ends_with("...")) return path;
  return path + (path.size() + step.size() > kPathBytesMax ? "..." : step);
}

std::string FieldPath(const std::string& path, const std::string& name) {
  return Below(path, IsWord(name) ? (path.empty() ? "" : ".") + name : "[" + ToOneLine(name) + "]");
}

using Positions = std::map<std::string, size_t>;

// Returns nothing unless `field` tells all elements apart.
std::optional<Positions> PositionsBy(const Tree& list, const std::string& field) {
  Positions positions;
  for (const Tree& element : list) {
    const auto name = element.find(field);
    if (name == element.end() || !name->is_string() ||
        !positions.emplace(name->get<std::string>(), positions.size()).second) {
      return std::nullopt;
    }
  }
  return positions;
}

class Comparison {
 public:
  // Either may be null, for a field that is absent.
  void Compare(const std::string& path, const Tree* before, const Tree* after) {
    if (before != nullptr && after != nullptr) {
      if (before->is_object() && after->is_object()) return CompareObjects(path, *before, *after);
      if (before->is_array() && after->is_array()) return CompareLists(path, *before, *after);
      if (*before == *after) return;
    }
    if (++count_ > kDifferencesMax) return;
    Difference& difference = found_.fields.emplace_back();
    difference.path = path.empty() ? "." : path;
    if (before != nullptr) difference.before.emplace(*before);
    if (after != nullptr) difference.after.emplace(*after);
  }

  Differences Finish() {
    if (count_ > kDifferencesMax) {
      found_.note = std::to_string(count_ - kDifferencesMax) + " more fields differ";
    }
    return std::move(found_);
  }

 private:
  void CompareObjects(const std::string& path, const Tree& before, const Tree& after) {
    for (const auto& [name, value] : before.items()) {
      Compare(FieldPath(path, name), &value, after.contains(name) ? &after[name] : nullptr);
    }
    for (const auto& [name, value] : after.items()) {
      if (!before.contains(name)) Compare(FieldPath(path, name), nullptr, &value);
    }
  }

  void CompareLists(const std::string& path, const Tree& before, const Tree& after) {
    if (CompareBy("name", path, before, after) || CompareBy("type", path, before, after)) return;
    // Without the common end, one new element would make all after it differ.
    size_t old_size = before.size();
    size_t new_size = after.size();
    while (old_size > 0 && new_size > 0 && before[old_size - 1] == after[new_size - 1]) {
      --old_size;
      --new_size;
    }
    for (size_t i = 0; i < std::max(old_size, new_size); ++i) {
      Compare(Below(path, "[" + std::to_string(i) + "]"), i < old_size ? &before[i] : nullptr,
              i < new_size ? &after[i] : nullptr);
    }
  }

  // Pairs elements by a field. Returns false if that can't be done, or would hide a new order.
  bool CompareBy(const std::string& field, const std::string& path, const Tree& before,
                 const Tree& after) {
    const std::optional<Positions> was = PositionsBy(before, field);
    const std::optional<Positions> is = PositionsBy(after, field);
    if (!was || !is) return false;
    std::vector<size_t> order;
    for (const Tree& element : before) {
      const auto kept = is->find(element[field].get<std::string>());
      if (kept != is->end()) order.push_back(kept->second);
    }
    if (!std::ranges::is_sorted(order)) return false;
    const auto path_of = [&](const std::string& name) {
      return Below(path, "[" + field + "=" + (IsWord(name) ? name : ToOneLine(name)) + "]");
    };
    for (const auto& [name, i] : *was) {
      Compare(path_of(name), &before[i], is->contains(name) ? &after[is->at(name)] : nullptr);
    }
    for (const auto& [name, i] : *is) {
      if (!was->contains(name)) Compare(path_of(name), nullptr, &after[i]);
    }
    return true;
  }

  Differences found_;
  size_t count_ = 0;
};

}  // namespace

std::string Differences::Text() const {
  std::string text;
  for (const auto& [path, before, after] : fields) {
    text += (!before ? "+ " : !after ? "- " : "~ ") + path + ": ";
    if (before) text += ToOneLine(*before) + (after ? " -> " : "");
    if (after) text += ToOneLine(*after);
    text += "\n";
  }
  return note.empty() ? text : text + "# " + note + "\n";
}

Tree Differences::Json() const {
  Tree json{{"fields", Tree::array()}};
  for (const auto& [path, before, after] : fields) {
    Tree& field = json["fields"].emplace_back(Tree{{"path", path}});
    if (before) field["before"] = *before;
    if (after) field["after"] = *after;
  }
  if (!note.empty()) json["note"] = note;
  return json;
}

Differences CompareTrees(const Tree& before, const Tree& after) {
  Comparison comparison;
  comparison.Compare("", &before, &after);
  return comparison.Finish();
}

}  // namespace raftkv::decode
