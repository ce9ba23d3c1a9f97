#include "torture/foreign/mounted_disk.h"

#include <signal.h>
#include <sys/stat.h>

#include <chrono>
#include <fstream>
#include <thread>

namespace raftkv::torture {
namespace {

dev_t DeviceOf(const std::string& path) {
  struct stat info {};
  stat(path.c_str(), &info);
  return info.st_dev;
}

}  // namespace

Status MountedDisk::Mount(const std::string& program, const std::vector<std::string>& environment,
                          const std::string& directory, const std::string& mountpoint) {
  if (process_.started()) return Status::Ok();
  for (const std::string& path : {directory, mountpoint}) mkdir(path.c_str(), 0700);
  const std::string log = mountpoint + ".log";
  RAFTKV_RETURN_IF_ERROR(process_.Start({program, directory, mountpoint}, environment, log));
  while (!HasFailed()) {
    if (DeviceOf(mountpoint) != DeviceOf(directory)) return Status::Ok();
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  std::string reason;
  std::getline(std::ifstream(log), reason);
  return {Code::kIoError,
          "can't mount with FUSE, which needs /dev/fuse and the package fuse3: " + reason};
}

void MountedDisk::PullPlug() const { process_.Signal(SIGTERM); }

void MountedDisk::Unmount() {
  // libfuse overlooks a signal that comes just before it waits for the next call.
  while (process_.started()) process_.Stop(/*seconds=*/1);
}

}  // namespace raftkv::torture
