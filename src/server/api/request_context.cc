#include "server/api/request_context.h"

#include <algorithm>
#include <charconv>

#include "common/formats/integer.h"
#include "store/validate.h"

namespace raftkv::server {

void RequestContext::EndFailedWrite(std::chrono::steady_clock::time_point began) const {
  // This is below every timeout of a write. Any other failure that takes this long counts as one too.
  constexpr std::chrono::seconds kTimeoutMin{4};
  if (write_place == nullptr) return;
  if (std::chrono::steady_clock::now() - began >= kTimeoutMin) write_place->TimeOut();
  write_place->End();
}

StatusOr<store::SessionRef> ReadSession(std::optional<std::string_view> client,
                                        std::optional<std::string_view> sequence) {
  store::SessionRef session;
  if (!client && !sequence) return session;
  if (!client || client->empty()) {
    return InvalidArgument("raftkv: the session's client id is empty");
  }
  session.client = *client;
  if (sequence) session.sequence = ParseInteger<uint64_t>(*sequence).value_or(0);  // 0 is refused
  RAFTKV_RETURN_IF_ERROR(store::ValidateSession(session));
  return session;
}

std::optional<std::chrono::nanoseconds> ParseTimeout(std::string_view text) {
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end + 1 != text.data() + text.size() || number < 0) return {};
  constexpr std::pair<char, int64_t> kUnits[] = {
      {'H', 3'600'000'000'000}, {'M', 60'000'000'000}, {'S', 1'000'000'000},
      {'m', 1'000'000},         {'u', 1000},           {'n', 1}};
  for (const auto& [letter, ns] : kUnits) {
    if (*end != letter) continue;
    return std::chrono::nanoseconds(std::min(number, INT64_MAX / ns / 2) * ns);
  }
  return {};
}

}  // namespace raftkv::server
