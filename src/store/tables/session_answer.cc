#include "store/tables/session_answer.h"

#include <google/protobuf/io/coded_stream.h>

#include <iterator>
#include <string_view>
#include <type_traits>
#include <variant>

#include "common/check.h"
#include "common/coding.h"
#include "common/etcd_errors.h"
#include "store/tables/session_table.h"

namespace raftkv::store {
namespace {

template <typename Response>
void ParseInto(const SessionRecord& record, ApplyResult* result) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(record.answer.data()),
                                            static_cast<int>(record.answer.size()));
  // Version 0.1.0 took any request that protobuf could parse, and its answer is nested deeper.
  in.SetRecursionLimit(2 * in.GetDefaultRecursionLimit());
  RAFTKV_CHECK(result->response.emplace<Response>().ParseFromCodedStream(&in),
               "a session's answer is not the message it should be");
}

struct AnswerType {
  AnswerKind kind;
  void (*parse)(const SessionRecord& record, ApplyResult* result);
};

// In the order of ApplyResult's alternatives.
constexpr AnswerType kAnswerTypes[] = {
    {AnswerKind::kNone, [](const SessionRecord&, ApplyResult*) {}},
    {AnswerKind::kPut, ParseInto<etcdserverpb::PutResponse>},
    {AnswerKind::kDeleteRange, ParseInto<etcdserverpb::DeleteRangeResponse>},
    {AnswerKind::kTxn, ParseInto<etcdserverpb::TxnResponse>},
    {AnswerKind::kCompact, ParseInto<etcdserverpb::CompactionResponse>},
    {AnswerKind::kAlarm, ParseInto<etcdserverpb::AlarmResponse>},
    {AnswerKind::kLeaseGrant, ParseInto<etcdserverpb::LeaseGrantResponse>},
    {AnswerKind::kLeaseRevoke, ParseInto<etcdserverpb::LeaseRevokeResponse>},
    {AnswerKind::kAuth, ParseInto<etcdserverpb::AuthStatusResponse>}};
static_assert(std::size(kAnswerTypes) == std::variant_size_v<decltype(ApplyResult::response)>);

}  // namespace

SessionRecord ToSessionRecord(const ApplyResult& result) {
  SessionRecord record;
  const auto too_large = [&record](int64_t revision) {
    record.kind = AnswerKind::kTooLarge;
    AppendVarint(&record.answer, static_cast<uint64_t>(revision));
  };
  if (result.given_up_at != 0) {
    too_large(result.given_up_at);
    return record;
  }
  record.status = result.status;
  record.kind = kAnswerTypes[result.response.index()].kind;
  std::visit(
      [&](const auto& response) {
        if constexpr (!std::is_same_v<std::decay_t<decltype(response)>, std::monostate>) {
          if (response.ByteSizeLong() <= kSessionAnswerBytesMax) {
            (void)response.SerializeToString(&record.answer);
          } else {
            too_large(response.header().revision());
          }
        }
      },
      result.response);
  return record;
}

ApplyResult FromSessionRecord(const SessionRecord& record) {
  ApplyResult result;
  result.from_session = true;
  result.status = record.status;
  for (const AnswerType& type : kAnswerTypes) {
    if (type.kind == record.kind) type.parse(record, &result);
  }
  if (record.kind == AnswerKind::kTooLarge) {
    std::string_view in = record.answer;
    uint64_t revision = 0;
    RAFTKV_CHECK(ConsumeVarint(&in, &revision), "a session's record is cut off");
    result.status = ErrSessionAnswerTooLarge(static_cast<int64_t>(revision));
  }
  return result;
}

}  // namespace raftkv::store
