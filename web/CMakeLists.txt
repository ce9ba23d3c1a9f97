# Puts the web page into raftkvd as it is: browsers load its modules without a bundler.
find_file(RAFTKV_DYGRAPHS dygraph.min.js PATHS /usr/share/javascript/dygraphs REQUIRED)
set(files index.html icon.svg style.css api.js backup.js bytes.js cluster.js decoded.js diff.js dom.js key.js
          key_list.js keys.js leases.js log.js main.js members.js moment.js plots.js times.js undo.js
          undo_plan.js folder_counts.js history.js)
list(APPEND files activity.js events.js heat_map.js locks.js recent.js plot_history.js quotas.js sites.js)
list(TRANSFORM files PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
list(APPEND files ${RAFTKV_DYGRAPHS})

set(embed ${CMAKE_SOURCE_DIR}/cmake/EmbedWebFiles.cmake)
add_custom_command(OUTPUT web_files.cc
  COMMAND ${CMAKE_COMMAND} "-DFILES=${files}" -DOUTPUT=web_files.cc -P ${embed}
  DEPENDS ${files} ${embed} VERBATIM)
raftkv_library(raftkv_web SOURCES ${CMAKE_CURRENT_BINARY_DIR}/web_files.cc)
