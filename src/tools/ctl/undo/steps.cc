#include "tools/ctl/undo/steps.h"

#include <algorithm>

#include "tools/support/scratch.h"

namespace raftkv::tools::ctl::undo {
namespace {

// Only this process reads the file, so the layout may be the machine's.
struct StepHeader {
  uint32_t bytes = 0;
  Action action = Action::kPutBack;
  bool loses_lease = false;
  bool frees_room = false;
  uint8_t padding = 0;
};

}  // namespace

void Tally::Add(const Step& step) {
  put_back += step.action == Action::kPutBack;
  changed_back += step.action == Action::kChangeBack;
  deleted += step.action == Action::kDelete;
  kept += step.action == Action::kKeep;
  left_out += step.action == Action::kLeaveOut;
  with_lease += step.kv.lease() != 0;
  without_lease += step.loses_lease;
}

StatusOr<std::unique_ptr<StepFile>> StepFile::Make(const std::string& scratch_dir) {
  RAFTKV_ASSIGN_OR_RETURN(const auto scratch, MakeScratchFile(scratch_dir));
  std::unique_ptr<StepFile> steps(new StepFile);
  steps->directory_ = ScratchParent(scratch_dir);
  steps->file_.open(scratch->path(), std::ios::in | std::ios::out | std::ios::binary);
  RAFTKV_RETURN_IF_ERROR(steps->Check("open"));
  return steps;
}

Status StepFile::Check(const std::string& verb) const {
  if (file_.good()) return Status::Ok();
  return SystemError(verb + " a file in " + directory_ + " (see --scratch-dir)");
}

Status StepFile::Append(const Step& step) {
  const std::string bytes = step.kv.SerializeAsString();
  const StepHeader header{static_cast<uint32_t>(bytes.size()), step.action, step.loses_lease,
                          step.frees_room || step.action == Action::kDelete};
  file_.write(reinterpret_cast<const char*>(&header), sizeof header);
  file_.write(bytes.data(), header.bytes);
  ++written_;
  return Check("write");
}

Status StepFile::Rewind() {
  read_ = 0;
  file_.flush();
  file_.seekg(0);
  return Check("write");
}

StatusOr<std::optional<Step>> StepFile::Next() {
  if (read_ == written_) return std::optional<Step>();
  if (!order_.empty()) file_.seekg(order_[read_].second);
  ++read_;
  StepHeader header;
  file_.read(reinterpret_cast<char*>(&header), sizeof header);
  RAFTKV_RETURN_IF_ERROR(Check("read"));
  std::string bytes(header.bytes, '\0');
  file_.read(bytes.data(), header.bytes);
  RAFTKV_RETURN_IF_ERROR(Check("read"));
  std::optional<Step> step = Step{header.action, header.loses_lease, {}, header.frees_room};
  if (!step->kv.ParseFromString(bytes)) {
    return Status(Code::kCorruption, "a temporary file in " + directory_ + " is damaged");
  }
  return step;
}

Status StepFile::SortByCreation() {
  constexpr int64_t kSortedMax = 1'000'000;
  RAFTKV_RETURN_IF_ERROR(Rewind());
  if (written_ > kSortedMax || !order_.empty()) return Status::Ok();
  decltype(order_) order;
  while (read_ < written_) {
    const std::streamoff place = file_.tellg();
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<Step> step, Next());
    order.emplace_back(step->kv.create_revision(), place);
  }
  std::ranges::sort(order);
  order_ = std::move(order);
  return Rewind();
}

}  // namespace raftkv::tools::ctl::undo
