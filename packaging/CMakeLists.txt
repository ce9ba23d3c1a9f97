# Describes what `make install` installs, and the Debian packages raftkv-server and raftkv-tools, which
# `make package` builds.

set(server_programs raftkvd)
set(tools_programs raftkvctl raftkv-dump raftkv-check raftkv-bench raftkv-torture raftkv-powercut)
# These programs and libraries work for the tools, and their own folders install them.
set(tools_helpers raftkv-torture-disk raftkv_torture_shim raftkv_torture_caller raftkv_torture_slow_disk
  raftkv-powercut-guest raftkv_powercut_drop_sync)
include(Runtime.cmake)

# Debian's packages whose code ends up inside the programs. The others are loaded when these start.
set(tools_contain libcli11-dev nlohmann-json3-dev ${RAFTKV_STATIC_PACKAGES})
set(server_contain ${tools_contain} libjs-dygraphs)

# Under a sanitizer, reading each subcommand's help takes long, and nobody installs such a build.
# Cross-compiled programs can't be asked for it.
if(RAFTKV_SANITIZE OR CMAKE_CROSSCOMPILING)
  add_custom_target(packaged)
else()
  add_custom_target(packaged ALL)
endif()
add_custom_target(notices)
add_dependencies(packaged notices)
set(CPACK_RAFTKV_NOTICES ${CMAKE_CURRENT_BINARY_DIR}/notices)
foreach(component server tools)
  foreach(program IN LISTS ${component}_programs)
    # raftkv-torture looks for raftkvd and its own libraries beside itself, so all share a folder.
    set(built ${CMAKE_BINARY_DIR}/bin/${program})
    get_target_property(type ${program} TYPE)
    if(type STREQUAL EXECUTABLE)
      install(TARGETS ${program} DESTINATION lib/raftkv COMPONENT ${component})
    else()
      install(PROGRAMS ${built} DESTINATION lib/raftkv COMPONENT ${component})
    endif()
    set(staged ${CMAKE_CURRENT_BINARY_DIR}/${program})
    add_custom_command(OUTPUT ${staged}/share/man/man1/${program}.1.gz
      COMMAND ${CMAKE_COMMAND} -E make_directory ${staged}/bin
      COMMAND ${CMAKE_COMMAND} -E create_symlink ../lib/raftkv/${program} ${staged}/bin/${program}
      COMMAND ${RAFTKV_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/from-help ${built} ${PROJECT_VERSION} ${staged}/share
      DEPENDS ${program} ${built} from-help ../scripts/cli_help.py VERBATIM)
    target_sources(packaged PRIVATE ${staged}/share/man/man1/${program}.1.gz)
    # File by file, because installing a directory sets its mode, also if it is the user's own.
    foreach(file bin/${program} share/man/man1/${program}.1.gz share/bash-completion/completions/${program}
        share/zsh/vendor-completions/_${program} share/fish/vendor_completions.d/${program}.fish)
      cmake_path(GET file PARENT_PATH folder)
      install(FILES ${staged}/${file} DESTINATION ${folder} COMPONENT ${component})
    endforeach()
  endforeach()
  if(RAFTKV_CONDA)
    continue()  # dist.py collects the libraries and licences of that build
  endif()
  raftkv_install_runtime(${component} ${${component}_programs} ${${component}_helpers})
  # Written again after an update of any package, so that the versions are right.
  set(notices ${CPACK_RAFTKV_NOTICES}/${component})
  file(GLOB installed_packages /var/lib/dpkg/status)
  add_custom_command(OUTPUT ${notices}/copyright ${notices}/built-using
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/notices.py ${notices} ${CMAKE_CXX_COMPILER} ${${component}_contain}
    DEPENDS notices.py compiler.py ../LICENSE ../src/decode/NOTICE ${installed_packages} VERBATIM)
  target_sources(notices PRIVATE ${notices}/copyright)
  install(FILES ${notices}/copyright DESTINATION share/doc/raftkv-${component} COMPONENT ${component})
  # This runs while CPack fills the package, because Ninja's record of the headers is complete only after the build.
  if(NOT CMAKE_CROSSCOMPILING AND CMAKE_GENERATOR STREQUAL "Ninja")
    install(CODE "if(CMAKE_INSTALL_PREFIX STREQUAL /usr)
        execute_process(COMMAND [[${RAFTKV_PYTHON}]] -B [[${CMAKE_CURRENT_SOURCE_DIR}/sbom.py]]
          [[${CMAKE_BINARY_DIR}]] \"\$ENV{DESTDIR}/usr\" raftkv-${component} COMMAND_ERROR_IS_FATAL ANY)
      endif()" COMPONENT ${component} EXCLUDE_FROM_ALL)
  endif()
endforeach()

# The unit names /usr and /etc, so only the package puts it and its config file to work.
install(CODE "if(CMAKE_INSTALL_PREFIX STREQUAL /usr)
    file(INSTALL [[${CMAKE_CURRENT_SOURCE_DIR}/server/raftkv.service]] DESTINATION /usr/lib/systemd/system)
    file(INSTALL [[${CMAKE_CURRENT_SOURCE_DIR}/server/raftkv.toml]] DESTINATION /etc/raftkv)
  endif()" COMPONENT server EXCLUDE_FROM_ALL)
install(FILES ../README.md ../CHANGELOG.md ../CONTRIBUTING.md DESTINATION share/doc/raftkv-server COMPONENT server)
install(DIRECTORY ../docs DESTINATION share/doc/raftkv-server COMPONENT server)
install(DIRECTORY ../config/monitoring DESTINATION share/raftkv COMPONENT server)

# The component `local` is in no package.
install(FILES server/raftkv.service server/raftkv.toml DESTINATION share/raftkv/examples COMPONENT local)

# raftkv-local knows that it is installed by the raftkvd beside it.
install(PROGRAMS ../scripts/run-cluster DESTINATION lib/raftkv RENAME raftkv-local COMPONENT server)
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/local)
file(CREATE_LINK ../lib/raftkv/raftkv-local ${CMAKE_CURRENT_BINARY_DIR}/local/raftkv-local SYMBOLIC)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/local/raftkv-local DESTINATION bin COMPONENT server)

# A package needs the libraries of the system that built it, so its version names that system.
cmake_host_system_information(RESULT system QUERY DISTRIB_ID)
cmake_host_system_information(RESULT release QUERY DISTRIB_VERSION_ID)
set(CPACK_DEBIAN_PACKAGE_RELEASE 1+${system}${release})
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "The raftkv developers")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "replicated key-value store that speaks the etcd v3 API")
set(CPACK_COMPONENTS_ALL server tools)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_SOURCE_DIR}/BuiltUsing.cmake)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_SERVER_DESCRIPTION "This package has the server, raftkvd, its systemd unit, and raftkv-local.")
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS adduser)
# Only raftkv-local needs curl.
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS "raftkv-tools, curl")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA conffiles postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/server/)
set(CPACK_DEBIAN_TOOLS_DESCRIPTION "This package has raftkvctl, and tools to inspect, measure and test nodes.")
# Only raftkv-powercut needs Python.
set(CPACK_DEBIAN_TOOLS_PACKAGE_RECOMMENDS python3)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SUGGESTS "fuse3, qemu-system-x86, busybox-static | busybox, xfsprogs, btrfs-progs")
include(CPack)
