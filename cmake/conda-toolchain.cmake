# The preset `conda`: the compiler and all libraries come from scripts/conda-env, and none from the system.
cmake_path(SET build NORMALIZE ${CMAKE_CURRENT_LIST_DIR}/../build)
set(RAFTKV_CONDA ${build}/conda-env)
set(RAFTKV_CONDA_EXTRAS ${build}/conda-extras)
set(RAFTKV_PYTHON ${build}/conda-clients/bin/python3 CACHE FILEPATH "")

set(CMAKE_C_COMPILER ${RAFTKV_CONDA}/bin/x86_64-conda-linux-gnu-gcc)
set(CMAKE_CXX_COMPILER ${RAFTKV_CONDA}/bin/x86_64-conda-linux-gnu-g++)
set(CMAKE_CXX_STANDARD_INCLUDE_DIRECTORIES ${RAFTKV_CONDA}/include)
# Unlike a RUNPATH, an RPATH goes before LD_LIBRARY_PATH, where other versions of the libraries may be.
foreach(kind EXE MODULE SHARED)
  set(CMAKE_${kind}_LINKER_FLAGS_INIT "-L${RAFTKV_CONDA}/lib -Wl,--as-needed,--disable-new-dtags,-rpath,${RAFTKV_CONDA}/lib")
endforeach()

set(CMAKE_PREFIX_PATH ${RAFTKV_CONDA})
set(CMAKE_FIND_ROOT_PATH ${RAFTKV_CONDA} ${RAFTKV_CONDA}/x86_64-conda-linux-gnu/sysroot ${RAFTKV_CONDA_EXTRAS}/dygraphs)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
