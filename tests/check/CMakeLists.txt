# What no single test sees: the direction of includes, the purity of the core, the form of the sources.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(core $<TARGET_FILE:kpeer_protocol>)
set(discovery $<TARGET_FILE:kpeer_discovery>)

add_test(NAME check.includes COMMAND ${Python3_EXECUTABLE} ${here}/includes ${CMAKE_SOURCE_DIR})
add_test(NAME check.names COMMAND ${Python3_EXECUTABLE} ${here}/names ${CMAKE_SOURCE_DIR})
add_test(NAME check.api COMMAND ${Python3_EXECUTABLE} ${here}/api ${CMAKE_SOURCE_DIR})
add_test(NAME check.hints COMMAND ${Python3_EXECUTABLE} ${here}/hints ${CMAKE_SOURCE_DIR})
add_test(NAME check.quotes COMMAND ${Python3_EXECUTABLE} ${here}/quotes ${CMAKE_SOURCE_DIR})
add_test(NAME check.cuts COMMAND ${Python3_EXECUTABLE} ${here}/cuts ${CMAKE_SOURCE_DIR})
add_test(NAME check.calls COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tests/standin/calls)
add_test(NAME check.purity COMMAND ${Python3_EXECUTABLE} ${here}/purity ${here}/allowed-symbols ${core}
  ${discovery}:beacon.c.o,pulse.c.o,evidence.c.o,evidence_peers.c.o)
# The commands form one group with their table. In the core, use a hook of struct part instead of raising the limit.
add_test(NAME check.cycles COMMAND ${Python3_EXECUTABLE} ${here}/cycles node/joining=3,node/membership=4,node/masters=2,node/backup=2,node/health=2,node/operations=2,command=6,command/why=2
  $<TARGET_OBJECTS:kpeer_protocol>
  $<TARGET_OBJECTS:kpeer_discovery> $<TARGET_OBJECTS:kpeer_base> $<TARGET_OBJECTS:kpeer_executor>
  $<TARGET_OBJECTS:kpeer_peer> COMMAND_EXPAND_LISTS)
add_test(NAME check.traceless COMMAND ${Python3_EXECUTABLE} ${here}/traceless ${CMAKE_SOURCE_DIR}/protocol/base/fault.h
  ${core} ${discovery} $<TARGET_FILE:kpeer>)
set(lint ${here}/lint ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
add_test(NAME check.lint COMMAND ${lint})
set_tests_properties(check.lint PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME check.configure COMMAND ${here}/configure ${CMAKE_SOURCE_DIR})
add_test(NAME check.runner COMMAND ${here}/runner)
set_tests_properties(check.runner PROPERTIES LABELS check TIMEOUT 300)
# Compiled and linked with the options of every test program; check.plain-build builds it.
add_executable(check_links EXCLUDE_FROM_ALL links.c)
target_link_libraries(check_links PRIVATE kpeer_options)
add_test(NAME check.plain-build COMMAND ${here}/plain-build ${CMAKE_SOURCE_DIR})
set_tests_properties(check.plain-build PROPERTIES LABELS check TIMEOUT 300)
# A debugging build has no fortified calls, a sanitizer's brings code of its own.
if(NOT KPEER_SANITIZE AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_test(NAME check.hardened COMMAND ${Python3_EXECUTABLE} ${here}/hardened $<TARGET_FILE:kpeer>
    ${core} ${discovery} $<TARGET_FILE:kpeer_executor> $<TARGET_FILE:kpeer_peer>)
  add_executable(check_soft wrong/soft.c)
  target_compile_options(check_soft PRIVATE -fno-stack-protector -fno-pie)
  set_target_properties(check_soft PROPERTIES POSITION_INDEPENDENT_CODE OFF)
  target_link_options(check_soft PRIVATE -no-pie -Wl,-z,norelro,-z,lazy,-z,execstack)
  add_test(NAME check.hardened-refuses COMMAND ${Python3_EXECUTABLE} ${here}/hardened $<TARGET_FILE:check_soft>)
  set_tests_properties(check.hardened-refuses PROPERTIES PASS_REGULAR_EXPRESSION "[67] of [67] missing")
  set_tests_properties(check.hardened check.hardened-refuses PROPERTIES LABELS check TIMEOUT 60)
endif()
# Nothing is packed of a sanitizer's build.
if(NOT KPEER_SANITIZE)
  add_test(NAME check.package COMMAND ${Python3_EXECUTABLE} ${here}/package ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR})
  add_test(NAME check.package-refuses COMMAND ${Python3_EXECUTABLE} ${here}/package --refuses ${CMAKE_BINARY_DIR}
    ${CMAKE_SOURCE_DIR})
  set_tests_properties(check.package check.package-refuses PROPERTIES LABELS check TIMEOUT 300 SKIP_RETURN_CODE 77)
endif()

# The checks can fail: each is shown something that it must refuse.
add_test(NAME check.includes-refuses COMMAND ${Python3_EXECUTABLE} ${here}/includes ${here}/wrong)
set_tests_properties(check.includes-refuses PROPERTIES PASS_REGULAR_EXPRESSION
  "flannel.h is private.*storage/ is above peer/executor/kube/api/.*misc/ is in no layer.*joining/ is private.*in 12 files, 16 wrong")
add_test(NAME check.names-refuses COMMAND ${Python3_EXECUTABLE} ${here}/names ${here}/wrong)
set_tests_properties(check.names-refuses PROPERTIES PASS_REGULAR_EXPRESSION "a.c:[0-9]+: take")
add_test(NAME check.api-refuses COMMAND ${Python3_EXECUTABLE} ${here}/api ${here}/wrong/api)
set_tests_properties(check.api-refuses PROPERTIES PASS_REGULAR_EXPRESSION "4 requests outside")
add_test(NAME check.hints-refuses COMMAND ${Python3_EXECUTABLE} ${here}/hints ${here}/wrong/hints)
set_tests_properties(check.hints-refuses PROPERTIES PASS_REGULAR_EXPRESSION "3 hints with wrong marks")
add_test(NAME check.quotes-refuses COMMAND ${Python3_EXECUTABLE} ${here}/quotes ${here}/wrong/quotes)
set_tests_properties(check.quotes-refuses PROPERTIES PASS_REGULAR_EXPRESSION "\n3 unquoted values")
add_test(NAME check.cuts-refuses COMMAND ${Python3_EXECUTABLE} ${here}/cuts ${here}/wrong/cuts)
set_tests_properties(check.cuts-refuses PROPERTIES PASS_REGULAR_EXPRESSION "3 messages may be cut")
add_test(NAME check.calls-refuses COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tests/standin/calls ${here}/wrong/calls)
set_tests_properties(check.calls-refuses PROPERTIES PASS_REGULAR_EXPRESSION "4 calls, 2 rows, 4 wrong")
add_test(NAME check.purity-refuses COMMAND ${Python3_EXECUTABLE} ${here}/purity ${here}/allowed-symbols ${core}
  ${discovery}:multicast.c.o)
set_tests_properties(check.purity-refuses PROPERTIES PASS_REGULAR_EXPRESSION "multicast.c.o: socket: not allowed")
set(wrong tests/check/wrong/lint)
add_test(NAME check.lint-refuses COMMAND ${lint} ${wrong}/compare.c ${wrong}/unused.py ${wrong}/unquoted.sh)
set_tests_properties(check.lint-refuses PROPERTIES PASS_REGULAR_EXPRESSION "3 files checked, 3 with complaints"
  SKIP_RETURN_CODE 77)
add_test(NAME check.traceless-refuses COMMAND ${Python3_EXECUTABLE} ${here}/traceless
  ${CMAKE_SOURCE_DIR}/protocol/base/fault.h $<TARGET_FILE:sim-faulty>)
set_tests_properties(check.traceless-refuses PROPERTIES PASS_REGULAR_EXPRESSION "fault_on: a trace")
add_test(NAME check.cycles-refuses COMMAND ${Python3_EXECUTABLE} ${here}/cycles node/joining=1  $<TARGET_OBJECTS:kpeer_protocol>
  COMMAND_EXPAND_LISTS)
set_tests_properties(check.cycles-refuses PROPERTIES PASS_REGULAR_EXPRESSION "node/joining/work.c.*too many")
add_library(check_impure STATIC wrong/impure.c)
add_test(NAME check.purity-refuses-state COMMAND ${Python3_EXECUTABLE} ${here}/purity ${here}/allowed-symbols
  $<TARGET_FILE:check_impure>)
set_tests_properties(check.purity-refuses-state PROPERTIES
  PASS_REGULAR_EXPRESSION "impure.c.o: calls: a variable that outlives the call")

set_tests_properties(check.names check.names-refuses check.configure check.includes check.purity check.traceless check.includes-refuses
  check.cycles check.cycles-refuses check.hints check.hints-refuses check.cuts check.cuts-refuses
  check.quotes check.quotes-refuses check.api check.api-refuses check.calls check.calls-refuses check.purity-refuses check.traceless-refuses check.purity-refuses-state PROPERTIES LABELS check TIMEOUT 60)
# clang-tidy takes some seconds for each file that it has not seen.
set_tests_properties(check.lint check.lint-refuses PROPERTIES LABELS check TIMEOUT 900)
# What `tests/run unit` runs with the unit tests.
set_tests_properties(check.api check.cuts check.cycles check.hints check.includes check.purity check.quotes check.traceless check.lint PROPERTIES LABELS "check;quick")
