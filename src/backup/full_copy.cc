#include "backup/full_copy.h"

#include <memory>

#include "backup/catalog.h"

namespace raftkv::backup {
namespace {

FullCopy CopyOfState(const store::AppliedRecord& applied) {
  return {applied.position, applied.revision, applied.time_ms};
}

}  // namespace

StatusOr<uint64_t> WriteFullCopy(Place* place, const std::string& series,
                                 const store::SnapshotHeader& header,
                                 const std::function<Status(const store::WritePiece&)>& produce) {
  RAFTKV_ASSIGN_OR_RETURN(
      const std::unique_ptr<Upload> upload,
      place->Begin(CopyOfState(header.applied).Path(series), header.bytes_expected));
  uint64_t bytes = 0;
  const store::WritePiece write = [&](std::string_view piece) {
    bytes += piece.size();
    return upload->Write(piece);
  };
  store::ZstdWriter zstd(write);
  RAFTKV_RETURN_IF_ERROR(write(store::kCompressedSnapshotMagic));
  RAFTKV_RETURN_IF_ERROR(produce([&zstd](std::string_view piece) { return zstd.Add(piece); }));
  RAFTKV_RETURN_IF_ERROR(zstd.Finish());
  RAFTKV_RETURN_IF_ERROR(upload->Finish());
  return bytes;
}

Status ReadFullCopy(Place* place, const std::string& series, const FullCopy& copy,
                    store::SnapshotSink* sink, const OnBytesRead& on_read) {
  const std::string path = copy.Path(series);
  store::SnapshotFileReader reader(copy.Name(), sink);
  Status read = place->Read(path, [&](std::string_view bytes) {
    if (on_read) RAFTKV_RETURN_IF_ERROR(on_read(bytes.size()));
    return reader.Add(bytes);
  });
  if (read.ok()) read = reader.Finish().status();
  if (read.code() == Code::kInvalidArgument) read = {Code::kCorruption, read.message()};
  if (!read.ok()) return AboutFile(*place, path, read);
  const store::SnapshotHeader& header = reader.check().header();
  if (header.cluster == ParseSeriesName(series).value_or(SeriesName()).cluster &&
      CopyOfState(header.applied).Name() == copy.Name()) {
    return Status::Ok();
  }
  return AboutFile(*place, path, {Code::kCorruption, "it holds another state than its name says"});
}

}  // namespace raftkv::backup
