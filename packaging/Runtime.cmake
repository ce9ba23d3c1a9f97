# Installs the compiler's own libraries with the programs, because Debian's are older than those of GCC 16.
# Each package has its copies, since either can be installed and upgraded without the other.

# raftkv_install_runtime(component target...)
function(raftkv_install_runtime component)
  set(folder ${component}-runtime)
  foreach(target IN LISTS ARGN)
    if(TARGET ${target})
      get_target_property(type ${target} TYPE)
      if(type STREQUAL MODULE_LIBRARY)
        # These are preloaded into other people's programs, which may bring an older library of the same name.
        target_link_options(${target} PRIVATE -static-libstdc++ -static-libgcc LINKER:--exclude-libs,ALL)
      elseif(type STREQUAL EXECUTABLE)
        # INSTALL_RPATH would reserve its room in the built program with empty entries, which mean the working directory.
        target_link_options(${target} PRIVATE "LINKER:-rpath,$ORIGIN/${folder}")
      endif()
    endif()
  endforeach()
  file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/${folder})
  foreach(name libstdc++.so.6 libgcc_s.so.1)
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${name}
      OUTPUT_VARIABLE original OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    file(REAL_PATH ${original} original)
    # An update of the compiler removes this file, because its name has the version.
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${original})
    set(copy ${CMAKE_CURRENT_BINARY_DIR}/${folder}/${name})
    add_custom_command(OUTPUT ${copy} COMMAND ${CMAKE_STRIP} -o ${copy} ${original} DEPENDS ${original} VERBATIM)
    target_sources(packaged PRIVATE ${copy})
    install(FILES ${copy} DESTINATION lib/raftkv/${folder} COMPONENT ${component})
  endforeach()
endfunction()
