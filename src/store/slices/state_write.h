// Ends the process if the applied state can't be written. The restart begins with what is flushed.
#pragma once

#include "common/check.h"

namespace raftkv::store {

// Takes our own Status or RocksDB's.
void CheckStateWritten(const auto& status) {
  RAFTKV_CHECK(status.ok(), "writing applied state: " + status.ToString() +
                                "; nothing acknowledged is lost, once the cause is gone (a full "
                                "disk: make room) start the node again");
}

}  // namespace raftkv::store
