raftkv_library(raftkv_places
  SOURCES directory_place.cc encrypted_place.cc key_file.cc open_place.cc own_signature.cc paths.cc s3_address.cc
          s3_client.cc s3_credentials.cc s3_errors.cc s3_place.cc settings.cc signed_http.cc
  DEPENDS raftkv_common CURL::libcurl pugixml::pugixml)
target_compile_options(raftkv_places PRIVATE ${RAFTKV_COLD_CODE})
