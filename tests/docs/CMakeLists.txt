# Checks the manual against the tree and the programs; and that these checks can fail.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME Docs.LinksAndAnchorsExist
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check_links.py ${CMAKE_SOURCE_DIR})
add_test(NAME Docs.ReferencesListEveryFlagAndSubcommand
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_SOURCE_DIR}/scripts/make-reference --check --bin ${CMAKE_BINARY_DIR}/bin)
add_test(NAME Docs.TheChecksFindMistakes
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/checks_test.py)
