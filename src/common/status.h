// Lets functions return expected failures, as a code that says what the caller may do, and a
// message for people.
#pragma once

#include <cstdint>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>

#include "common/check.h"

namespace raftkv {

// Says what kind of failure occurred. A write that did not succeed has one of three outcomes, which
// are kept apart on purpose:
//   kNotLeader       nothing was proposed; try another node.
//   kDropped         proposed, but another entry was committed in its place: it is not applied.
//   kOutcomeUnknown  proposed, and its fate was not learned in time: it may still be applied.
enum class Code {
  kOk = 0,
  kInvalidArgument,
  kNotFound,
  kAlreadyExists,
  kFailedPrecondition,
  kOutOfRange,
  kResourceExhausted,
  kUnavailable,
  kDeadlineExceeded,
  kCancelled,
  kUnimplemented,
  kPermissionDenied,
  kUnauthenticated,
  kUnknown,  // the text alone says what is wrong
  kCorruption,
  kIoError,
  kInternal,
  kNotLeader,
  kDropped,
  kOutcomeUnknown,
};

// Returns the code's name in lower snake case, for logs and JSON. Never fails.
std::string_view CodeName(Code code);

// The values are in errors/reason.h, so that a new one recompiles few files.
enum class Reason : uint8_t;

class [[nodiscard]] Status {
 public:
  Status() = default;
  Status(Code code, std::string message, Reason reason = {})
      : code_(code), reason_(reason), message_(std::move(message)) {}

  static Status Ok() { return {}; }

  bool ok() const { return code_ == Code::kOk; }
  Code code() const { return code_; }
  const std::string& message() const { return message_; }
  Reason reason() const { return reason_; }

  // Returns the same error in other words. Use it to add context, so that the reason is kept.
  Status WithMessage(std::string message) const { return {code_, std::move(message), reason_}; }

  // Returns "code_name: message", or "ok".
  std::string ToString() const;

  bool operator==(const Status& other) const {
    return code_ == other.code_ && message_ == other.message_;
  }

 private:
  Code code_ = Code::kOk;
  Reason reason_{};
  std::string message_;
};

// Returns kInvalidArgument with `message`.
inline Status InvalidArgument(std::string message) {
  return {Code::kInvalidArgument, std::move(message)};
}

// Returns kIoError for a system call that just failed: "can't WHAT: " and what errno stands for.
Status SystemError(const std::string& what);

inline std::ostream& operator<<(std::ostream& out, const Status& s) { return out << s.ToString(); }

// Holds a T, or the Status that says why there is none. Reading the value when there is none is a
// bug and aborts.
template <typename T>
class [[nodiscard]] StatusOr {
 public:
  StatusOr(Status status) : status_(std::move(status)) {  // NOLINT: implicit by design
    RAFTKV_CHECK(!status_.ok(), "StatusOr built from an OK status without a value");
  }
  StatusOr(T value) : value_(std::move(value)) {}  // NOLINT: implicit by design

  bool ok() const { return status_.ok(); }
  const Status& status() const { return status_; }

  T& value() & {
    RAFTKV_CHECK(ok(), status_.ToString());
    return *value_;
  }
  const T& value() const& {
    RAFTKV_CHECK(ok(), status_.ToString());
    return *value_;
  }
  T&& value() && {
    RAFTKV_CHECK(ok(), status_.ToString());
    return *std::move(value_);
  }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

 private:
  Status status_;
  std::optional<T> value_;
};

}  // namespace raftkv

#define RAFTKV_CONCAT_INNER(a, b) a##b
#define RAFTKV_CONCAT(a, b) RAFTKV_CONCAT_INNER(a, b)

// Returns from the enclosing function with the status of `expr` unless it is OK.
#define RAFTKV_RETURN_IF_ERROR(expr)                       \
  do {                                                     \
    if (::raftkv::Status s_ = (expr); !s_.ok()) return s_; \
  } while (0)

// Declares `lhs` with the value of `expr`, or returns its status from the enclosing function.
#define RAFTKV_ASSIGN_OR_RETURN(lhs, expr)               \
  auto RAFTKV_CONCAT(status_or_, __LINE__) = (expr);     \
  if (!RAFTKV_CONCAT(status_or_, __LINE__).ok())         \
    return RAFTKV_CONCAT(status_or_, __LINE__).status(); \
  lhs = *std::move(RAFTKV_CONCAT(status_or_, __LINE__))
