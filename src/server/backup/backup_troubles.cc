#include "server/backup/backup_troubles.h"

namespace raftkv::server {

BackupTrouble DescribeTrouble(BackupWork work, const std::string& cause) {
  switch (work) {
    case BackupWork::kChanges:
      return {cause, "", true};
    case BackupWork::kCopies:
      return {"no full copy: " + cause, "", true};
    case BackupWork::kDamage:
      return {"the backup is damaged, so a new full copy is made: " + cause, "", true};
    case BackupWork::kLoss:
      return {"the earlier backup has disappeared: " + cause,
              "A new one was begun there. If its disk is not mounted, mount it. If the files were "
              "removed on purpose, run 'raftkvctl backup now' to accept that.",
              true};
    case BackupWork::kTrial:
      return {"this member could not back up if it became the leader: " + cause,
              "Give it the same access to the backup storage as the leader has.", true};
    case BackupWork::kSharing:
      return {"this member does not see the backup that the leader writes: " + cause,
              "If each machine has a storage of its own, each has only the times when its member "
              "led, and is lost with it. Let --backup-to name one storage that all members share, "
              "such as a network disk or a bucket, and check that it is mounted.",
              true};
    case BackupWork::kReading:
      return {"the backup can't be read back: " + cause,
              "Until it can, nobody knows whether it can be restored, and nothing expires. Check "
              "that this member has permission to read it.",
              true};
    case BackupWork::kReadingOlder:
      return {"an older part of the backup can't be read back: " + cause, "It is tried again."};
    case BackupWork::kOlderDamage:
      return {"some earlier moments may not be restorable: " + cause,
              "The newest moments don't need that file. 'raftkvctl backup verify' says which do. "
              "This warning ends when they expire."};
    case BackupWork::kDeleting:
      return {
          "expired files of the backup can't be deleted: " + cause,
          "The backup keeps growing. Allow deleting, or make --backup-retention longer than the "
          "time for which the storage protects its files."};
    case BackupWork::kMerging:
      return {"small files of the backup can't be merged: " + cause,
              "A restore takes longer until they are. It is tried again."};
    case BackupWork::kLooking:
      return {"can't tell whose the other series are: " + cause, "It is tried again."};
  }
  return {cause, ""};
}

}  // namespace raftkv::server
