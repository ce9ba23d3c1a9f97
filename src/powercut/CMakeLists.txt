# raftkv-powercut is this Python package as one executable archive. Two small programs work for it in the guest.
raftkv_binary(raftkv-powercut-guest SOURCES guest/helper.cc)
add_library(raftkv_powercut_drop_sync MODULE guest/drop_sync.cc)
target_link_libraries(raftkv_powercut_drop_sync PRIVATE raftkv_options)
set_target_properties(raftkv_powercut_drop_sync PROPERTIES
  PREFIX "" OUTPUT_NAME raftkv-powercut-drop-sync LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
foreach(target raftkv-powercut-guest raftkv_powercut_drop_sync)
  target_compile_options(${target} PRIVATE -fno-sanitize=all ${RAFTKV_COLD_CODE})
  target_link_options(${target} PRIVATE -fno-sanitize=all)
  install(TARGETS ${target} DESTINATION lib/raftkv COMPONENT tools)
endforeach()

file(GLOB modules CONFIGURE_DEPENDS *.py *.tar.xz)
set(program ${CMAKE_BINARY_DIR}/bin/raftkv-powercut)
set(interpreter /usr/bin/python3)
if(RAFTKV_CONDA)
  set(interpreter "/usr/bin/env python3")  # the system's own may be too old
endif()
file(CONFIGURE OUTPUT __main__.py
  CONTENT "from powercut.main import main\n\nraise SystemExit(main(\"${PROJECT_VERSION}\"))\n")
add_custom_command(OUTPUT ${program}
  COMMAND ${CMAKE_COMMAND} -E rm -rf archive
  COMMAND ${CMAKE_COMMAND} -E make_directory archive/powercut
  COMMAND ${CMAKE_COMMAND} -E copy __main__.py archive
  COMMAND ${CMAKE_COMMAND} -E copy ${modules} archive/powercut
  COMMAND ${RAFTKV_PYTHON} -B -m zipapp archive --python ${interpreter} --output ${program}
  COMMAND chmod 755 ${program}
  DEPENDS ${modules} ${CMAKE_CURRENT_BINARY_DIR}/__main__.py VERBATIM)
add_custom_target(raftkv-powercut ALL DEPENDS ${program})
add_dependencies(raftkv-powercut raftkv-powercut-guest raftkv_powercut_drop_sync)
