#include "server/admission/txn_excerpt.h"

#include <algorithm>
#include <array>
#include <utility>

#include "server/admission/field_checks.h"
#include "server/admission/parse_request.h"
#include "server/admission/wire_fields.h"
#include "store/validate.h"

namespace raftkv::server {
namespace {

// Goes through a transaction in the order of store::Validate. Its functions return false to give up.
class TxnFaultFinder {
 public:
  using Txn = etcdserverpb::TxnRequest;

  explicit TxnFaultFinder(int ops_max) : ops_max_(ops_max) {}

  std::optional<Txn> Find(std::string_view txn) && {
    if (!VisitTxn(txn, ops_max_, /*depth=*/0)) return std::nullopt;
    return std::move(bad_field_ ? bad_field_ : broken_rule_);
  }

 private:
  bool VisitTxn(std::string_view txn, int ops_left, int depth) {
    // Near protobuf's own limit of 100 messages, only its parser can tell what the error is.
    constexpr int kVisitedDepthMax = 45;
    if (depth > kVisitedDepthMax) return false;
    std::array<int, Txn::kFailureFieldNumber + 1> sizes{};
    for (std::string_view rest = txn; !rest.empty();) {
      const std::optional<WireField> field = TakeWireField(&rest);
      if (!field || field->type != WireField::kBytes || field->number >= std::ssize(sizes))
        return false;
      ++sizes[field->number];
    }
    const int ops = std::ranges::max(sizes);
    if (!broken_rule_ && depth > store::kTxnNestingMax) {
      Txn* level = &broken_rule_.emplace();
      for (int i = 0; i < depth; ++i) level = level->add_success()->mutable_request_txn();
    } else if (!broken_rule_ && ops > ops_left) {
      broken_rule_.emplace();
      while (broken_rule_->success_size() <= ops_max_) broken_rule_->add_success();
    }
    for (int list = Txn::kCompareFieldNumber; list <= Txn::kFailureFieldNumber; ++list) {
      for (std::string_view rest = txn; sizes[list] > 0;) {
        const WireField field = *TakeWireField(&rest);
        if (field.number != list) continue;
        --sizes[list];
        const bool goes_on = list == Txn::kCompareFieldNumber
                                 ? VisitElement(field.bytes, single_.add_compare())
                                 : VisitOperation(field.bytes, ops_left - ops, depth);
        if (!goes_on) return false;
      }
    }
    return true;
  }

  bool VisitOperation(std::string_view op, int ops_left, int depth) {
    std::string_view rest = op;
    const std::optional<WireField> first = TakeWireField(&rest);
    if (!rest.empty()) return false;  // protobuf would merge or replace the operation's fields
    if (first && first->type == WireField::kBytes &&
        first->number == etcdserverpb::RequestOp::kRequestTxnFieldNumber) {
      return VisitTxn(first->bytes, ops_left, depth + 1);
    }
    return VisitElement(op, single_.add_success());
  }

  // Checks a compare or an operation as the only one of a transaction. `element` is in single_.
  bool VisitElement(std::string_view bytes, google::protobuf::Message* element) {
    constexpr size_t kHarmlessBytes = 1 << 10;
    if (bytes.size() > kHarmlessBytes &&
        ParsingOverhead(bytes, element->GetDescriptor()) > kHarmlessBytes) {
      return false;
    }
    if (!bytes.empty() && !ParseGrpcRequest(bytes, element)) return false;
    if (!bad_field_ && !CheckFields(single_).ok()) bad_field_ = single_;
    if (!broken_rule_ && !store::Validate(single_).ok()) broken_rule_ = single_;
    single_.Clear();
    return true;
  }

  const int ops_max_;
  Txn single_;
  std::optional<Txn> bad_field_;    // the first fault that CheckFields would find
  std::optional<Txn> broken_rule_;  // the first one that store::Validate would find
};

}  // namespace

std::optional<etcdserverpb::TxnRequest> ExcerptOfInvalidTxn(std::string_view encoded, int ops_max) {
  return TxnFaultFinder(ops_max).Find(encoded);
}

}  // namespace raftkv::server
