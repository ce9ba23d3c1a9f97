raftkv_library(raftkv_places
  SOURCES directory_place.cc encrypted_place.cc http_client.cc key_file.cc open_place.cc paths.cc s3_address.cc
          s3_client.cc s3_credentials.cc s3_errors.cc s3_location.cc s3_place.cc s3_signature.cc s3_upload.cc
          settings.cc web_identity.cc recent_files.cc
  DEPENDS raftkv_common CURL::libcurl pugixml::pugixml)
target_compile_options(raftkv_places PRIVATE ${RAFTKV_COLD_CODE})
