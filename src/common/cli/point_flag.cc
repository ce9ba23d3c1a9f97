#include "common/cli/point_flag.h"

namespace raftkv::cli {
namespace {

constexpr char kTimeExamples[] = "a time such as '2027-01-05 14:03', 14:03 or '1h ago'";

PastPoint PointOfFlag(const std::string& flag, const StatusOr<PastPoint>& point) {
  if (!point.ok()) throw CLI::ValidationError(flag, point.status().message());
  return *point;
}

CLI::Option* AddParsedPoint(CLI::App* app, const std::string& names,
                            StatusOr<PastPoint> (*parse)(std::string_view, int64_t),
                            std::optional<GivenPoint>* point, const std::string& help) {
  const auto read = [names, parse, point](const std::string& text) {
    *point = GivenPoint{PointOfFlag(names, parse(text, NowMs())), text};
  };
  return app->add_option_function<std::string>(names, read, help + kTimeExamples)
      ->type_name("TIME");
}

}  // namespace

CLI::Option* AddPointOption(CLI::App* app, const std::string& names,
                            std::optional<GivenPoint>* point, const std::string& description) {
  return AddParsedPoint(app, names, ParsePastPoint, point, description + ": a revision, or ");
}

CLI::Option* AddAtOption(CLI::App* app, std::optional<GivenPoint>* point,
                         const std::string& description) {
  return AddParsedPoint(app, "--at", ParseMarkedPoint, point,
                        description + ": revision:NUMBER, or ");
}

CLI::Option* AddTimeOption(CLI::App* app, const std::string& name, int64_t* time_ms,
                           const std::string& description) {
  const auto read = [name, time_ms](const std::string& text) {
    const PastPoint point = PointOfFlag(name, ParsePastPoint(text, NowMs()));
    if (point.revision) {
      throw CLI::ValidationError(name, "'" + text + "' is a revision; give " + kTimeExamples);
    }
    *time_ms = point.time_ms.value_or(NowMs());
  };
  return app->add_option_function<std::string>(name, read, description + ": " + kTimeExamples)
      ->type_name("TIME");
}

}  // namespace raftkv::cli
