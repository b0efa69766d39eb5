# Fuzz targets. With KPEER_FUZZ `fuzz` runs them under libFuzzer; everywhere else `fuzz_replay` runs them over
# their corpora, bent a little, among the unit tests.
file(GLOB targets CONFIGURE_DEPENDS *.c)
list(REMOVE_ITEM targets ${CMAKE_CURRENT_SOURCE_DIR}/fuzz.c ${CMAKE_CURRENT_SOURCE_DIR}/replay.c)

add_library(fuzz_targets STATIC ${targets} ${CMAKE_SOURCE_DIR}/tests/unit/node_world.c)
target_link_libraries(fuzz_targets PUBLIC kpeer_peer)

add_executable(fuzz_replay replay.c)
target_link_libraries(fuzz_replay PRIVATE fuzz_targets)
add_test(NAME unit.fuzz_replay COMMAND fuzz_replay ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
set_tests_properties(unit.fuzz_replay PROPERTIES LABELS "unit;fuzz;long" TIMEOUT 120)

if(KPEER_FUZZ)
  # Optimizing instrumented code more than doubles its build time, so only the libraries that compute get it.
  foreach(library kpeer_protocol kpeer_base)
    target_compile_options(${library} PRIVATE -O2)
  endforeach()
  add_executable(fuzz fuzz.c)
  target_link_libraries(fuzz PRIVATE fuzz_targets)
  target_link_options(fuzz PRIVATE -fsanitize=fuzzer)
endif()
