# Describes the Debian packages raftkv-server and raftkv-tools. `make package` builds them.

set(server_programs raftkvd)
set(tools_programs raftkvctl raftkv-dump raftkv-check raftkv-bench raftkv-torture)

add_custom_target(packaged)
foreach(component server tools)
  foreach(program IN LISTS ${component}_programs)
    # raftkv-torture looks for raftkvd and its own libraries beside itself, so all share a folder.
    install(TARGETS ${program} DESTINATION lib/raftkv COMPONENT ${component})
    set(staged ${CMAKE_CURRENT_BINARY_DIR}/${program})
    add_custom_command(OUTPUT ${staged}/share/man/man1/${program}.1.gz
      COMMAND ${CMAKE_COMMAND} -E make_directory ${staged}/bin
      COMMAND ${CMAKE_COMMAND} -E create_symlink ../lib/raftkv/${program} ${staged}/bin/${program}
      COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/from-help $<TARGET_FILE:${program}> ${PROJECT_VERSION} ${staged}/share
      DEPENDS ${program} from-help ../scripts/cli_help.py VERBATIM)
    target_sources(packaged PRIVATE ${staged}/share/man/man1/${program}.1.gz)
    install(DIRECTORY ${staged}/ DESTINATION . COMPONENT ${component})
  endforeach()
  install(FILES ../LICENSE DESTINATION share/doc/raftkv-${component} RENAME copyright COMPONENT ${component})
endforeach()

install(FILES server/raftkv.service DESTINATION lib/systemd/system COMPONENT server)
install(FILES server/raftkv.toml DESTINATION /etc/raftkv COMPONENT server)
install(FILES ../README.md ../CHANGELOG.md ../CONTRIBUTING.md DESTINATION share/doc/raftkv-server COMPONENT server)
install(DIRECTORY ../docs DESTINATION share/doc/raftkv-server COMPONENT server)
install(DIRECTORY ../config/monitoring DESTINATION share/raftkv COMPONENT server)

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
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_SERVER_DESCRIPTION "This package has the server, raftkvd, and its systemd unit.")
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS raftkv-tools)
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA conffiles postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/server/)
set(CPACK_DEBIAN_TOOLS_DESCRIPTION "This package has raftkvctl, and tools to inspect, measure and test nodes.")
set(CPACK_DEBIAN_TOOLS_PACKAGE_SUGGESTS fuse3)
include(CPack)
