# The documents say what the program does: commands, flags, keys, defaults, events, exit statuses, links.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
add_executable(docs_tables tables.c)
target_link_libraries(docs_tables PRIVATE kpeer_peer)

add_test(NAME check.man COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/complete
  $<TARGET_FILE:docs_tables> ${CMAKE_SOURCE_DIR})
add_test(NAME check.man-refuses COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/refuses
  $<TARGET_FILE:docs_tables> ${CMAKE_SOURCE_DIR})
add_test(NAME check.completion COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/completion
  $<TARGET_FILE:docs_tables> $<TARGET_FILE:kpeer>)
add_test(NAME check.alerts COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/alerts ${CMAKE_SOURCE_DIR})
set_tests_properties(check.alerts check.man check.man-refuses check.completion PROPERTIES LABELS check TIMEOUT 600
  SKIP_RETURN_CODE 77)
