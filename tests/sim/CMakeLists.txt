# A simulation never waits, so its limit is in CPU seconds, which other work on the machine does not use up.
function(add_simulation name labels seconds program)
  add_test(NAME ${name} COMMAND prlimit --cpu=${seconds} $<TARGET_FILE:${program}> ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 86400)
endfunction()

# Many cores in one process, on a virtual clock.
# discovery/beacon.c and pulse.c are taken as sources, so that nothing pulls in the core but the line that names it.
add_executable(sim sim.c shrink.c world.c scenario.c queue.c story.c host.c disk.c copies.c wire.c kube.c trouble.c liar.c
               survey.c operations.c watch.c promises.c tickets.c heard.c keys.c masters_seen.c ending.c crypto.c ${PROJECT_SOURCE_DIR}/discovery/beacon.c
               ${PROJECT_SOURCE_DIR}/discovery/pulse.c ${PROJECT_SOURCE_DIR}/protocol/base/address.c)
# The actions of a task share one signature, and few of them need all of its parameters.
set(task_models data_etcd.c data_repair.c data_rollback.c data_volume.c)
set_source_files_properties(${task_models} PROPERTIES COMPILE_OPTIONS -Wno-unused-parameter)
target_sources(sim PRIVATE adoption.c survivors.c survivors_steps.c orders.c data.c ${task_models})
foreach(function sign_detached sign_verify_detached aead_xchacha20poly1305_ietf_encrypt
    aead_xchacha20poly1305_ietf_decrypt box_seed_keypair box_easy box_open_easy)
  target_link_options(sim PRIVATE -Wl,--wrap=crypto_${function})
endforeach()
target_link_libraries(sim PRIVATE kpeer_protocol)
add_simulation(sim.two-thousand-seeds sim 600 sim --runs 2000)
add_simulation(sim.operations sim 600 sim --operations --runs 60)
add_simulation(sim.adoption sim 600 sim --adoption --runs 300)
add_simulation(sim.survivors sim 600 sim --survivors --runs 100)
add_simulation(sim.survivors-evict-the-winners sim 60 sim --seed 3000000638 --quiet)
add_simulation(sim.survivors-thousands-of-seeds "sim;seldom" 2400 sim --survivors --runs 2000)
add_simulation(sim.adoption-copied-during-release sim 60 sim --seed 2000012274 --quiet)
add_simulation(sim.adoption-thousands-of-seeds "sim;seldom" 1200 sim --adoption --runs 3000)
add_simulation(sim.operations-thousand-seeds "sim;seldom" 1200 sim --operations --runs 1000)
add_simulation(sim.ten-thousand-seeds "sim;seldom" 1200 sim --runs 10000)
add_simulation(sim.two-hundred-hosts "sim;seldom" 600 sim --seed 1 --hosts 200 --expect 9 --quiet)
# More hosts than the default range of pods has room for, with nothing that goes wrong: as the benchmark runs them.
add_simulation(sim.a-wider-range-of-pods "sim;seldom" 600 sim --seed 1 --hosts 257 --expect 9 --quiet
  --cut loss,doubled,slow,steps,spread,liar,rotate,i0,i1,i2,i3)

# Who of several masters acts, and how their list changes: a world of its own, small enough for many thousand seeds.
add_executable(sim-masters masters.c masters_world.c crypto.c)
add_executable(sim-masters-faulty masters.c masters_world.c crypto.c)
target_link_libraries(sim-masters PRIVATE kpeer_protocol)
target_link_libraries(sim-masters-faulty PRIVATE kpeer_protocol_faulty)
foreach(program sim-masters sim-masters-faulty)
  target_link_options(${program} PRIVATE -Wl,--wrap=crypto_sign_detached -Wl,--wrap=crypto_sign_verify_detached)
endforeach()
add_simulation(sim.masters sim 900 sim-masters --runs 3000)
add_simulation(sim.masters-finds-each-fault "sim;seldom" 900 sim-masters-faulty --faults --runs 5000)

# Who answers for a floating address.
add_executable(sim-holders holders.c holders_world.c)
add_executable(sim-holders-faulty holders.c holders_world.c)
target_link_libraries(sim-holders PRIVATE kpeer_protocol)
target_link_libraries(sim-holders-faulty PRIVATE kpeer_protocol_faulty)
add_simulation(sim.holders sim 900 sim-holders 2000)
add_simulation(sim.holders-finds-each-fault "sim;seldom" 900 sim-holders-faulty 2000)

# The test of the test: the same simulator over a core in which one rule at a time can be broken. Whatever `sim`
# is made of comes before this.
target_sources(sim PRIVATE fault.c faults.c)
get_target_property(sim_sources sim SOURCES)
get_target_property(sim_link_options sim LINK_OPTIONS)
add_executable(sim-faulty ${sim_sources})
target_link_options(sim-faulty PRIVATE ${sim_link_options})
target_link_libraries(sim-faulty PRIVATE kpeer_protocol_faulty)
foreach(fault second-operation change-stored-late inviter-ignored)
  add_simulation(sim.finds-${fault} "sim;seldom" 900 sim-faulty --faults --fault ${fault} --runs 5000)
endforeach()
add_simulation(sim.finds-each-fault "sim;seldom" 900 sim-faulty --faults --runs 5000)
