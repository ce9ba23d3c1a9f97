#include "datadir/rollback_choice.h"
#include <algorithm>
#include <array>
#include <sstream>
#include "datadir/markers.h"

namespace raftkv::datadir {
namespace {

constexpr std::array<std::string_view, 4> kChoiceWords = {"", "accept", "reject", "replace"};

}  // namespace

RollbackChoice ReadRollbackChoice(const std::string& data_dir, rocksdb::Env* env) {
  std::istringstream text(ReadMarker(data_dir, kRollbackMarker, env).value_or(""));
  std::string word;
  uint64_t history = 0, last = 0;
  text >> word >> history >> last;
  const auto found = std::ranges::find(kChoiceWords, word);
  if (found == kChoiceWords.end()) return {};
  return {static_cast<RollbackChoice::Kind>(found - kChoiceWords.begin()), HistoryId(history),
          Index(last)};
}

Status WriteRollbackChoice(const std::string& data_dir, const RollbackChoice& choice,
                           rocksdb::Env* env) {
  if (choice.kind == RollbackChoice::Kind::kNone)
    return RemoveMarker(data_dir, kRollbackMarker, env);
  std::ostringstream text;
  text << kChoiceWords.at(static_cast<size_t>(choice.kind));
  if (!choice.history.none()) text << ' ' << choice.history.value() << ' ' << choice.last.value();
  return WriteMarker(data_dir, kRollbackMarker, text.str() + "\n", env);
}

}  // namespace raftkv::datadir
