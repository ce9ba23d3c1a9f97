raftkv_library(raftkv_common
  SOURCES check.cc coding.cc crc32c.cc etcd_errors.cc identity.cc log.cc membership.cc
          membership_codec.cc percent.cc random_id.cc standard_streams.cc status.cc text.cc url.cc utf8.cc worker_pool.cc
          formats/base64.cc formats/moment.cc formats/quantities.cc formats/saved_text.cc formats/terminal.cc
          formats/hex.cc formats/written_time.cc errors/wire_texts.cc files/new_file.cc ids/cluster_history.cc progress/work_judge.cc progress/work_meter.cc
          events/event_file.cc events/events.cc usage/prefix_tree.cc files/spill_files.cc message_reader.cc
          machine/memory_plan.cc shares/share_ledger.cc machine/buffer_pool.cc files/inodes.cc files/spare_inodes.cc
  DEPENDS Threads::Threads OpenSSL::Crypto spdlog::spdlog absl::strings absl::time)
# The simulator replaces CheckFailed, RandomId and WorkerPool, so each needs an object file of its own.
set_source_files_properties(check.cc random_id.cc worker_pool.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_compile_options(raftkv_common PRIVATE ${RAFTKV_HOT_CODE})

# What the programs' command lines share.
raftkv_library(raftkv_cli
  SOURCES cli/help.cc cli/nearest.cc cli/parse.cc cli/point_flag.cc
  DEPENDS raftkv_common CLI11::CLI11)
target_compile_options(raftkv_cli PRIVATE ${RAFTKV_COLD_CODE})
