#include "bench/mix/responses.h"

#include "common/coding.h"
#include "rpc.pb.h"

namespace raftkv::bench::mix {
namespace {

struct Field {
  int id = 0;
  int64_t number = 0;
  std::string_view bytes;
};

// etcd's messages have only varints and fields with a length.
bool ConsumeField(std::string_view* in, Field* field) {
  uint64_t tag = 0;
  if (!ConsumeVarint(in, &tag)) return false;
  field->id = static_cast<int>(tag >> 3);
  if ((tag & 7) == 2) return ConsumeLengthPrefixed(in, &field->bytes);
  uint64_t number = 0;
  if ((tag & 7) != 0 || !ConsumeVarint(in, &number)) return false;
  field->number = static_cast<int64_t>(number);
  return true;
}

Field FindField(std::string_view message, int id) {
  for (Field field; ConsumeField(&message, &field);) {
    if (field.id == id) return field;
  }
  return {};
}

int64_t RevisionOf(std::string_view header) {
  return FindField(header, etcdserverpb::ResponseHeader::kRevisionFieldNumber).number;
}

Version ScanVersion(const Objects& objects, Resource resource, std::string_view message) {
  using Message = mvccpb::KeyValue;
  Version version;
  for (Field field; ConsumeField(&message, &field);) {
    if (field.id == Message::kKeyFieldNumber) version.number = Objects::NumberOf(field.bytes);
    if (field.id == Message::kModRevisionFieldNumber) version.revision = field.number;
    if (field.id == Message::kValueFieldNumber) {
      version.stamp = objects.StampOf(resource, field.bytes);
    }
  }
  return version;
}

Event ScanEvent(const Objects& objects, Resource resource, std::string_view message) {
  using Message = mvccpb::Event;
  Event event{
      ScanVersion(objects, resource, FindField(message, Message::kKvFieldNumber).bytes),
      ScanVersion(objects, resource, FindField(message, Message::kPrevKvFieldNumber).bytes)};
  const bool is_put = FindField(message, Message::kTypeFieldNumber).number == Message::PUT;
  if (is_put != event.current.exists()) event.current.stamp = kDamagedValue;
  return event;
}

}  // namespace

Page ScanRange(const Objects& objects, Resource resource, std::string_view response) {
  using Message = etcdserverpb::RangeResponse;
  Page page;
  std::string_view last;
  for (Field field; ConsumeField(&response, &field);) {
    if (field.id == Message::kHeaderFieldNumber) page.revision = RevisionOf(field.bytes);
    if (field.id == Message::kMoreFieldNumber) page.has_more = field.number != 0;
    if (field.id == Message::kKvsFieldNumber) {
      page.versions.push_back(ScanVersion(objects, resource, field.bytes));
      last = field.bytes;
    }
  }
  page.last_key = FindField(last, mvccpb::KeyValue::kKeyFieldNumber).bytes;
  return page;
}

TxnOutcome ScanTxn(const Objects& objects, Resource resource, std::string_view response) {
  using Message = etcdserverpb::TxnResponse;
  TxnOutcome outcome;
  outcome.revision = RevisionOf(FindField(response, Message::kHeaderFieldNumber).bytes);
  outcome.succeeded = FindField(response, Message::kSucceededFieldNumber).number != 0;
  if (!outcome.succeeded) {
    const Field first = FindField(response, Message::kResponsesFieldNumber);
    const Field range = FindField(first.bytes, etcdserverpb::ResponseOp::kResponseRangeFieldNumber);
    outcome.found = ScanRange(objects, resource, range.bytes).first();
  }
  return outcome;
}

WatchBatch ScanWatch(const Objects& objects, Resource resource, std::string_view response) {
  using Message = etcdserverpb::WatchResponse;
  WatchBatch batch;
  for (Field field; ConsumeField(&response, &field);) {
    if (field.id == Message::kCanceledFieldNumber) batch.is_canceled = field.number != 0;
    if (field.id == Message::kCompactRevisionFieldNumber) batch.compact_revision = field.number;
    if (field.id == Message::kEventsFieldNumber) {
      batch.events.push_back(ScanEvent(objects, resource, field.bytes));
    }
  }
  return batch;
}

}  // namespace raftkv::bench::mix
