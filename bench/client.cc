#include "bench/client.h"

#include <string>
#include <utility>

namespace raftkv::bench {

namespace pb = etcdserverpb;

// Streams of numbers that have nothing to do with each other, from one seed.
Sources::Sources(const BenchOptions& options)
    : load(options.keys),
      keys(options.distribution, options.keys, options.theta, options.seed * 1'000'003),
      values(static_cast<size_t>(options.value_bytes), options.random_values,
             options.seed * 1'000'003 + 1),
      mix(options.seed * 1'000'003 + 2) {}

Client::Client(const BenchOptions& options, Sources* sources, Channel* channel)
    : options_(options), sources_(sources), channel_(channel) {
  range_.set_serializable(options.serializable);
}

void Client::MakePut(uint64_t key, pb::PutRequest* put) {
  put->set_key(KeyOf(key));
  const std::string_view value = sources_->values.Next();
  put->set_value(value.data(), value.size());
}

// Pieces of so many keys that follow each other; with 16, 256... they are those with one prefix.
void Client::MakeRange() {
  const uint64_t width = options_.range_keys;
  const uint64_t first = sources_->keys.Next() / width * width;
  range_.set_key(KeyOf(first));
  // Behind the last key that has eight digits.
  range_.set_range_end(first + width <= 0xffffffff ? KeyOf(first + width) : "g");
}

// As a client does that changes what it has read: puts if the comparison holds, and otherwise reads
// the key again.
void Client::MakeTxn() {
  if (txn_.compare_size() == 0) {
    pb::Compare* compare = txn_.add_compare();
    if (options_.compare == Compare::kMod) {
      compare->set_target(pb::Compare::MOD);
      compare->set_result(pb::Compare::NOT_EQUAL);
      compare->set_mod_revision(0);
    } else {
      compare->set_target(pb::Compare::VALUE);
      compare->set_result(pb::Compare::EQUAL);
      compare->set_value(std::string(static_cast<size_t>(options_.value_bytes), 'v'));
    }
    txn_.add_success();
    txn_.add_failure();
  }
  const uint64_t key = sources_->keys.Next();
  txn_.mutable_compare(0)->set_key(KeyOf(key));
  MakePut(key, txn_.mutable_success(0)->mutable_request_put());
  txn_.mutable_failure(0)->mutable_request_range()->set_key(KeyOf(key));
}

void Client::MakeLoad() {
  txn_.clear_success();
  for (int i = 0; i < options_.batch && !sources_->load.done(); ++i) {
    MakePut(sources_->load.Take(), txn_.add_success()->mutable_request_put());
  }
}

void Client::SendNext(Clock::time_point start, Clock::time_point now) {
  start_ = start;
  switch (options_.operation) {
    case Operation::kLoad:
      method_ = Method::kTxn;
      MakeLoad();
      break;
    case Operation::kTxn:
      method_ = Method::kTxn;
      MakeTxn();
      break;
    case Operation::kRange:
      method_ = Method::kRange;
      MakeRange();
      break;
    case Operation::kDelete:
      method_ = Method::kDelete;
      delete_.set_key(KeyOf(sources_->keys.Next()));
      break;
    case Operation::kPut:
    case Operation::kGet:
    case Operation::kMixed: {
      const bool put =
          options_.operation == Operation::kPut ||
          (options_.operation == Operation::kMixed &&
           static_cast<double>(sources_->mix.Below(10'000)) < options_.put_percent * 100);
      method_ = put ? Method::kPut : Method::kRange;
      if (put) {
        MakePut(sources_->keys.Next(), &put_);
      } else {
        range_.set_key(KeyOf(sources_->keys.Next()));
      }
    }
  }
  SendAgain(now);
}

void Client::SendAgain(Clock::time_point now) {
  sent_ = now;
  switch (method_) {
    case Method::kPut:
      call_ = std::make_unique<UnaryCall>("/etcdserverpb.KV/Put", put_, this);
      break;
    case Method::kRange:
      call_ = std::make_unique<UnaryCall>("/etcdserverpb.KV/Range", range_, this);
      break;
    case Method::kDelete:
      call_ = std::make_unique<UnaryCall>("/etcdserverpb.KV/DeleteRange", delete_, this);
      break;
    case Method::kTxn:
      call_ = std::make_unique<UnaryCall>("/etcdserverpb.KV/Txn", txn_, this);
      break;
  }
  channel_->Begin(call_.get());
}

google::protobuf::Message* Client::response() {
  switch (method_) {
    case Method::kPut:
      return &put_response_;
    case Method::kRange:
      return &range_response_;
    case Method::kDelete:
      return &delete_response_;
    case Method::kTxn:
      break;
  }
  return &txn_response_;
}

void Client::OnCallEnd() {
  code_ = call_->code();
  error_ = call_->error();
  if (code_ == rpc::kOkCode && !response()->ParseFromString(call_->answer())) {
    code_ = rpc::kInternalCode;
    error_ = "the answer is not of the method's type";
  }
  on_end_();
}

void Client::TimeOut() {
  channel_->Cancel(std::move(call_));
  code_ = kDeadlineExceededCode;
  error_ = "there was no answer in time";
  on_end_();
}

bool Client::found() const {
  switch (method_) {
    case Method::kRange:
      return range_response_.count() > 0;
    case Method::kDelete:
      return delete_response_.deleted() > 0;
    case Method::kTxn:
      return txn_response_.succeeded();
    case Method::kPut:
      break;
  }
  return false;
}

}  // namespace raftkv::bench
