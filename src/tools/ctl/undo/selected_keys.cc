#include "tools/ctl/undo/selected_keys.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/errors/wire_texts.h"
#include "tools/client/key_pager.h"
#include "tools/client/range_reader.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl::undo {
namespace {

class SelectionReader {
 public:
  SelectionReader(Client* client, const KeySelection* selection, SelectedRead read)
      : client_(client), selection_(selection), read_(std::move(read)) {}

  StatusOr<int64_t> Run() {
    for (Range& range : selection_->Ranges()) {
      range.set_revision(read_.revision);
      range.set_keys_only(read_.keys_only);
      RAFTKV_RETURN_IF_ERROR(read_.keys_only || IsAllSelected(range) ? ReadWhole(range)
                                                                     : ReadMatches(range));
    }
    return read_.revision;
  }

 private:
  using Kv = etcdserverpb::KV;
  using Range = etcdserverpb::RangeRequest;
  using Keys = etcdserverpb::RangeResponse;

  // Few, because each value may have a megabyte.
  static constexpr int kBatchKeysMax = 32;

  bool IsAllSelected(const Range& range) const {
    const auto covers = [&](const std::string& prefix) { return range.key().starts_with(prefix); };
    return range.range_end().empty() ||
           (selection_->are_prefixes && std::ranges::any_of(selection_->keys, covers));
  }

  Status StatusOf(const CallResult& result) const {
    if (result.verdict == Verdict::kDone) return Status::Ok();
    if (ReasonOfText(result.error) != Reason::kCompacted) return {Code::kUnavailable, result.error};
    return {Code::kOutOfRange, "revision " + std::to_string(read_.revision) + " is compacted"};
  }

  Status Give(const Keys& part) const {
    for (const mvccpb::KeyValue& kv : part.kvs()) {
      if (selection_->Contains(kv.key())) RAFTKV_RETURN_IF_ERROR(read_.on_key(kv));
    }
    read_.progress->Add(part.kvs_size());
    return Status::Ok();
  }

  Status ReadWhole(const Range& range) {
    Status given;
    const RangeResult result = ReadInParts(client_, range, [&](const Keys& part, bool, bool) {
      if (read_.revision == 0) read_.revision = part.header().revision();
      given = Give(part);
      return given.ok();
    });
    return given.ok() ? StatusOf(result.call) : given;
  }

  // Lists the names in pages, because a stream would hold the server's memory while values are read.
  Status ReadMatches(Range range) {
    range.set_keys_only(true);
    for (KeyPager pager(std::move(range)); !pager.is_done();) {
      const Range request = pager.NextPage();
      Keys names;
      const CallResult result = client_->Read(Bind<Kv>(&Kv::Stub::Range, request, &names));
      if (result.code == grpc::StatusCode::RESOURCE_EXHAUSTED && pager.Shrink()) continue;
      RAFTKV_RETURN_IF_ERROR(StatusOf(result));
      if (read_.revision == 0) read_.revision = names.header().revision();
      pager.OnPage(names);
      RAFTKV_RETURN_IF_ERROR(AddMatches(names));
    }
    return ReadBatch();
  }

  // Neighbours that match are read as one range, and short ranges share a call.
  Status AddMatches(const Keys& names) {
    for (int begin = 0, end = 0; begin < names.kvs_size(); begin = ++end) {
      while (end < names.kvs_size() && selection_->Contains(names.kvs(end).key())) ++end;
      if (end < names.kvs_size()) read_.progress->Add();
      if (end == begin) continue;
      if (batch_keys_ + end - begin > kBatchKeysMax) RAFTKV_RETURN_IF_ERROR(ReadBatch());
      batch_keys_ += end - begin;
      Range* const run = batch_.add_success()->mutable_request_range();
      run->set_key(names.kvs(begin).key());
      run->set_range_end(names.kvs(end - 1).key() + '\0');
      run->set_revision(read_.revision);
    }
    return Status::Ok();
  }

  Status ReadBatch() {
    const etcdserverpb::TxnRequest batch = std::exchange(batch_, {});
    batch_keys_ = 0;
    if (batch.success_size() > 1 && uses_transactions_) {
      etcdserverpb::TxnResponse response;
      if (client_->Read(Bind<Kv>(&Kv::Stub::Txn, batch, &response)).verdict == Verdict::kDone) {
        for (const auto& each : response.responses())
          RAFTKV_RETURN_IF_ERROR(Give(each.response_range()));
        return Status::Ok();
      }
      // The server may have lower limits for transactions. Any other error comes again below.
      uses_transactions_ = false;
    }
    for (const auto& each : batch.success())
      RAFTKV_RETURN_IF_ERROR(ReadWhole(each.request_range()));
    return Status::Ok();
  }

  Client* const client_;
  const KeySelection* const selection_;
  SelectedRead read_;
  etcdserverpb::TxnRequest batch_;  // ranges whose values are still to be read
  int batch_keys_ = 0;
  bool uses_transactions_ = true;
};

}  // namespace

StatusOr<int64_t> ReadSelected(Client* client, const KeySelection& selection, SelectedRead read) {
  return SelectionReader(client, &selection, std::move(read)).Run();
}

}  // namespace raftkv::tools::ctl::undo
