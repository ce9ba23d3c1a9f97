#include "decode/json_text.h"

#include <string>

namespace raftkv::decode {
namespace {

// Measures a text before any memory is spent on its tree.
class JsonMeasure final : public nlohmann::json_sax<Tree> {
 public:
  JsonMeasure(int depth, Budget* budget) : depth_(depth), budget_(budget) {}

  bool null() override { return Count(); }
  bool boolean(bool) override { return Count(); }
  bool number_integer(number_integer_t) override { return Count(); }
  bool number_unsigned(number_unsigned_t) override { return Count(); }
  bool number_float(number_float_t, const string_t& text) override {
    return text.find_first_of(".eE") != std::string::npos && Count();
  }
  bool string(string_t&) override { return Count(); }
  bool binary(binary_t&) override { return false; }
  bool key(string_t&) override { return true; }
  bool start_object(size_t) override { return budget_->Take(++depth_); }
  bool start_array(size_t) override { return budget_->Take(++depth_); }
  bool end_object() override { return Leave(); }
  bool end_array() override { return Leave(); }
  bool parse_error(size_t, const std::string&, const Tree::exception&) override { return false; }

 private:
  bool Count() { return budget_->Take(depth_); }
  bool Leave() {
    --depth_;
    return true;
  }

  int depth_;
  Budget* const budget_;
};

}  // namespace

std::optional<Tree> ReadJson(std::string_view text, int depth, Budget* budget) {
  // The parser would take a zero byte for the end.
  if (text.contains('\0')) return std::nullopt;
  JsonMeasure measure(depth, budget);
  if (!Tree::sax_parse(text, &measure)) return std::nullopt;
  return Tree::parse(text);
}

}  // namespace raftkv::decode
