// Converts between the result of a command and the record that a session keeps of it.
#pragma once

#include "store/records/apply_result.h"
#include "store/records/mvcc.h"
#include "store/records/session.h"

namespace raftkv::store {

// Converts a result to a session's record. Leaves the sequence and the time for the session table
// to fill in. An answer over kSessionAnswerBytesMax is replaced by the revision it reported. So is
// an answer that was given up while it was built, because the record must not depend on which of
// the two happened.
SessionRecord ToSessionRecord(const ApplyResult& result);

// Returns the first answer again, byte for byte, or ErrSessionAnswerTooLarge if it was not kept.
// Aborts on a record that can't be decoded: since its checksum was right, another program must have
// written it.
ApplyResult FromSessionRecord(const SessionRecord& record);

}  // namespace raftkv::store
