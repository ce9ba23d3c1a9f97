// Tells systemd that the node is ready, for units with Type=notify, such as Debian's for etcd.
#pragma once

namespace raftkv::server {

// Notifies systemd if it started the process with such a unit (NOTIFY_SOCKET is set), and does
// nothing otherwise. Logs a failure, because systemd would then end the process after a while.
// Does not block. Call it on the main thread.
void SendReadyNotice();

}  // namespace raftkv::server
