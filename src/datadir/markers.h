// Translates between the start record and the marker files in which 0.5.0 and older versions keep the
// same facts. A directory keeps its markers until its upgrade is finalized, so that 0.5.0 can run it again.
#pragma once

#include <string>

#include "datadir/start_record.h"

namespace raftkv::datadir {

bool HasMarkers(const std::string& data_dir, rocksdb::Env* env);
// Those versions write this marker at every start.
bool HasMemberMarker(const std::string& data_dir, rocksdb::Env* env);

StartRecord ReadMarkers(const std::string& data_dir, rocksdb::Env* env);
Status WriteMarkers(const std::string& data_dir, const StartRecord& record, rocksdb::Env* env);
Status RemoveMarkers(const std::string& data_dir, rocksdb::Env* env);

}  // namespace raftkv::datadir
