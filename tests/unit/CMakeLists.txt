# One program a module: DIRECTORY/test_<module>.c, as in the source. The libraries are static, so each test links only what it needs.
file(GLOB_RECURSE tests CONFIGURE_DEPENDS test_*.c)
add_library(unit_disk OBJECT disk.c temp_root.c)
target_link_libraries(unit_disk PRIVATE kpeer_options)
# cmocka hands each test a state, which most have no use for.
set_source_files_properties(${tests} PROPERTIES COMPILE_OPTIONS -Wno-unused-parameter)
# Optimizing a test takes longer than compiling it, and the test's time is spent in the libraries.
set_property(SOURCE ${tests} APPEND PROPERTY COMPILE_OPTIONS -O0 -U_FORTIFY_SOURCE)
# `tests/run unit` builds this target. Its quick checks read the program.
add_custom_target(unit_tests)
add_dependencies(unit_tests kpeer)
foreach(source ${tests})
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} ${source})
  add_dependencies(unit_tests ${name})
  target_link_libraries(${name} PRIVATE kpeer_peer unit_disk PkgConfig::CMOCKA)
  target_compile_definitions(${name} PRIVATE TEST_DATA="${CMAKE_CURRENT_SOURCE_DIR}/data")
  if((KPEER_SANITIZE OR NOT KPEER_SANDBOX) AND name MATCHES "^test_(filter|landlock)$")
    continue() # such a build has no sandbox
  endif()
  add_test(NAME unit.${name} COMMAND ${name})
  set_tests_properties(unit.${name} PROPERTIES LABELS unit TIMEOUT 600)
endforeach()

# Helpers that many tests share are compiled once.
foreach(helper node_world objects host_world backup_world)
  add_library(${helper} OBJECT ${helper}.c)
  target_link_libraries(${helper} PRIVATE kpeer_peer PkgConfig::CMOCKA)
endforeach()
target_sources(host_world PRIVATE host_programs.c)

# A few nodes on a virtual clock; the tests of node share them.
target_link_libraries(test_cluster_settings PRIVATE node_world)
target_link_libraries(test_conditions PRIVATE node_world)
target_link_libraries(test_alerts PRIVATE node_world)
target_link_options(test_alerts PRIVATE -Wl,--wrap=node_operation)
target_link_libraries(test_node PRIVATE node_world)
target_link_libraries(test_node_memory PRIVATE node_world)
target_link_libraries(test_node_survey PRIVATE node_world)
target_link_libraries(test_node_verify PRIVATE node_world)
target_link_libraries(test_node_new_pod PRIVATE node_world)
target_link_libraries(test_node_upkeep PRIVATE node_world)
target_link_libraries(test_node_health PRIVATE node_world)
target_link_libraries(test_node_network PRIVATE node_world)
target_link_libraries(test_node_too_old PRIVATE node_world)
target_link_libraries(test_node_backup PRIVATE node_world)
target_link_libraries(test_node_upgrade PRIVATE node_world)
target_link_libraries(test_node_operation PRIVATE node_world)
target_link_libraries(test_node_rename PRIVATE node_world)
target_link_libraries(test_node_namesake PRIVATE node_world)
target_link_libraries(test_node_fence PRIVATE node_world)
target_link_options(test_kubeconfig PRIVATE -Wl,--wrap=command_ask)
target_link_libraries(test_inspect_text PRIVATE objects)
target_link_options(test_inspect_text PRIVATE -Wl,--wrap=command_ask,--wrap=command_connect,--wrap=control_ask)
target_link_options(test_losses PRIVATE -Wl,--wrap=command_ask,--wrap=config_has_state,--wrap=newest_backup_read)
target_link_libraries(test_node_repository PRIVATE node_world)
target_link_libraries(test_node_rpc PRIVATE node_world)
target_link_libraries(test_node_home PRIVATE node_world)
target_link_libraries(test_node_result PRIVATE node_world)
target_link_libraries(test_node_key PRIVATE node_world)
target_link_libraries(test_node_alive PRIVATE node_world)
target_link_libraries(test_node_crowd PRIVATE node_world)
target_link_libraries(test_node_leave PRIVATE node_world)
target_link_libraries(test_node_version PRIVATE node_world)
target_link_libraries(test_node_further PRIVATE node_world)
target_link_libraries(test_node_masters PRIVATE node_world)
target_link_libraries(test_node_apps PRIVATE node_world)
target_link_libraries(test_node_failover PRIVATE node_world)
target_link_libraries(test_node_floating PRIVATE node_world)
target_link_libraries(test_node_move PRIVATE node_world)
target_link_libraries(test_node_volumes PRIVATE node_world)
foreach(function malloc calloc realloc free sodium_malloc sodium_free)
  target_link_options(test_node_memory PRIVATE -Wl,--wrap=${function})
endforeach()

# What the releases stored (recording.h).
foreach(test released_state released_files)
  target_sources(test_${test} PRIVATE recording.c)
endforeach()
target_link_options(test_released_state PRIVATE -Wl,--wrap=incidents_merge)
target_link_libraries(test_released_files PRIVATE fake_api)

target_link_libraries(test_failover PRIVATE objects)
target_link_libraries(test_dns PRIVATE objects)
foreach(test replicas drain drain_rules power)
  target_link_libraries(test_${test} PRIVATE objects)
endforeach()

# An API server without a socket (fake_api.h).
add_library(fake_api OBJECT fake_api.c)
target_link_libraries(fake_api PRIVATE kpeer_options)
target_link_options(fake_api INTERFACE -Wl,--wrap=api_exchange)
foreach(test backup kube_api kube_apps kube_services kube_steps kube_verify node_settings policy promote rejoin
             health_cluster new_pod upgrade_host drain live_copy outdated volume_claims volume_expiry volumes)
  target_link_libraries(test_${test} PRIVATE fake_api)
endforeach()

target_link_libraries(test_system_objects PRIVATE objects)
target_link_libraries(test_system_objects PRIVATE fake_api)
target_link_options(test_system_objects PRIVATE -Wl,--wrap=objects_regenerate,--wrap=etcd_post,--wrap=waiting_until)
target_link_options(test_etcd_trial PRIVATE -Wl,--wrap=web_connect,--wrap=web_ask)
target_link_libraries(test_etcd_quota PRIVATE objects)
target_link_options(test_etcd_quota PRIVATE -Wl,--wrap=etcd_post,--wrap=api_read_as_admin)

foreach(test hanging health_mounts)
  target_link_libraries(test_${test} PRIVATE objects)
  target_link_libraries(test_${test} PRIVATE fake_api)
endforeach()
target_link_libraries(test_room PRIVATE objects)
target_link_libraries(test_filtering PRIVATE objects)
target_link_libraries(test_host_ports PRIVATE objects)
target_link_options(test_backup_store PRIVATE -Wl,--wrap=statvfs,--wrap=api_get)
target_link_options(test_volume_expiry PRIVATE -Wl,--wrap=volume_disk_room)
target_link_options(test_hanging PRIVATE -Wl,--wrap=statfs,--wrap=dial_exchange)
target_link_options(test_health_mounts PRIVATE -Wl,--wrap=exec_has_program)
foreach(function kubelet_responds services_runtime_accepts services_state process_started waiting_until)
  target_link_options(test_health_services PRIVATE -Wl,--wrap=${function})
endforeach()

target_link_libraries(test_namespace PRIVATE objects)
target_link_libraries(test_namespace PRIVATE fake_api)
target_link_libraries(test_readiness PRIVATE objects)
target_link_options(test_readiness PRIVATE -Wl,--wrap=api_list)
target_link_libraries(test_claims_without_backup PRIVATE objects)
target_link_options(test_claims_without_backup PRIVATE -Wl,--wrap=api_list)
target_link_libraries(test_unavailable PRIVATE objects)
target_link_options(test_unavailable PRIVATE -Wl,--wrap=api_read_as_admin)
target_link_libraries(test_restore_nodes PRIVATE objects)
target_link_options(test_restore_nodes PRIVATE -Wl,--wrap=role_untaint)
target_link_libraries(test_restore_results PRIVATE objects)
foreach(function command_ask command_pause progress_now_ms volumes_ask operate_run operate_need_root local_run
                 backup_repository_ask backup_repository_hold backup_repository_status)
  target_link_options(test_restore_results PRIVATE -Wl,--wrap=${function})
endforeach()

target_link_options(test_repair_files PRIVATE -Wl,--wrap=time,--wrap=process_started)
target_link_options(test_repair_node PRIVATE
                    -Wl,--wrap=services_runtime_accepts,--wrap=unit_command,--wrap=exec_output,--wrap=statvfs,--wrap=spawn_run)

target_link_libraries(test_users PRIVATE objects)
target_link_libraries(test_users PRIVATE fake_api)
target_link_options(test_users PRIVATE -Wl,--wrap=etcd_call)

target_link_options(test_consumers PRIVATE -Wl,--wrap=statvfs,--wrap=tree_size,--wrap=api_read)
target_link_options(test_kubelet_defaults PRIVATE -Wl,--wrap=statvfs)
target_link_libraries(test_host_defaults PRIVATE fake_api)
target_link_options(test_host_defaults PRIVATE -Wl,--wrap=host_sync_layers,--wrap=node_restart_kubelet)

target_link_libraries(test_addons PRIVATE fake_api)
target_link_options(test_addons PRIVATE -Wl,--wrap=waiting_pause,--wrap=kubeadm_at_hand,--wrap=kubeadm_images,--wrap=policy_kernel_missing)

target_link_libraries(test_loaded PRIVATE fake_api)
target_link_libraries(test_user_manifests PRIVATE fake_api)
target_link_options(test_loaded PRIVATE -Wl,--wrap=statvfs)

target_link_libraries(test_repository_access PRIVATE fake_api)
target_link_options(test_repository_access PRIVATE -Wl,--wrap=statfs,--wrap=time)
target_link_libraries(test_placement PRIVATE objects)
target_link_libraries(test_migrate PRIVATE objects)
target_link_libraries(test_migrate PRIVATE fake_api)
target_link_libraries(test_repository PRIVATE objects)
target_link_options(test_migrate PRIVATE -Wl,--wrap=node_name_read,--wrap=exec_has_program,--wrap=transfer_fetch
                    -Wl,--wrap=dial_kubelet,--wrap=transfer_serve)

target_link_libraries(test_backup_history PRIVATE objects)
target_link_libraries(test_backup_history PRIVATE fake_api)
target_link_options(test_backup_history PRIVATE -Wl,--wrap=time,--wrap=settings_load,--wrap=settings_load_for
                    -Wl,--wrap=settings_read_order,--wrap=settings_open)

# A made-up host to be mended, and power cuts at each call that changes it.
target_link_libraries(test_fix PRIVATE host_world)
foreach(function fsync rename unlink mkdir rmdir spawn_check)
  target_link_options(test_fix PRIVATE -Wl,--wrap=${function})
endforeach()

# The same host, mended by what kpeer tells people to type.
target_link_libraries(test_hints PRIVATE host_world)
target_link_options(test_hints PRIVATE -Wl,--wrap=spawn_check)

target_link_libraries(test_refusal PRIVATE host_world)
target_link_options(test_refusal PRIVATE -Wl,--wrap=spawn_check,--wrap=fsync)

target_link_libraries(test_adoption_plan PRIVATE host_world)
foreach(function spawn_check fsync api_read api_read_as_admin original_has_address dial_resolve dial_source
                 services_state)
  target_link_options(test_adoption_plan PRIVATE -Wl,--wrap=${function})
endforeach()

target_link_libraries(test_registries PRIVATE host_world)
target_link_options(test_registries PRIVATE -Wl,--wrap=spawn_check -Wl,--wrap=registries_secret_read
                                            -Wl,--wrap=registries_secret_write)

target_link_libraries(test_installed PRIVATE host_world)
target_link_libraries(test_rpm PRIVATE host_world)
target_link_libraries(test_user_edits PRIVATE host_world)
target_link_libraries(test_saved_rules PRIVATE host_world)
target_link_libraries(test_host_warnings PRIVATE host_world)
target_link_libraries(test_health PRIVATE host_world)
target_link_options(test_name_servers PRIVATE -Wl,--wrap=dns_query_repeat)
target_link_libraries(test_cause PRIVATE host_world)
target_link_libraries(test_cni PRIVATE host_world)
target_link_libraries(test_kubelet_flags PRIVATE host_world)
target_link_libraries(test_node_name PRIVATE host_world)

# A host without the programs of the machine that the test runs on.
target_link_libraries(test_install PRIVATE host_world)
target_link_options(test_install PRIVATE -Wl,--wrap=spawn_find,--wrap=time)

# Somebody who changes the run folder at the worst moment.
target_link_options(test_control PRIVATE -Wl,--wrap=bind)

# An agent that has not answered another pod network yet.
target_link_options(test_node_network PRIVATE -Wl,--wrap=further_state)

# Packages that are there, and a Node that is ready.
foreach(function other_kubeadm other_install prove_node kubelet_watch_look api_check_ready exec_pause exec_sync)
  target_link_options(test_upgrade_host PRIVATE -Wl,--wrap=${function})
endforeach()

target_link_libraries(test_upgrade_pause PRIVATE host_world)
target_link_options(test_upgrade_pause PRIVATE -Wl,--wrap=images_get,--wrap=other_kubeadm)

# A cluster that is made up.
foreach(function node_record node_acting)
  target_link_options(test_report PRIVATE -Wl,--wrap=${function})
endforeach()

# A disk that is made up.
target_link_options(test_kube_steps PRIVATE -Wl,--wrap=syncfs)
target_link_options(test_images_steps PRIVATE -Wl,--wrap=syncfs)

# A control plane that is made up.
target_link_libraries(test_backup PRIVATE backup_world)
target_link_libraries(test_promote PRIVATE backup_world)
target_link_libraries(test_rejoin PRIVATE backup_world)
target_link_libraries(test_rollback PRIVATE backup_world)
target_link_libraries(test_rollback PRIVATE fake_api)
target_link_libraries(test_node_rollback PRIVATE node_world)
target_link_libraries(test_node_repair PRIVATE node_world)
target_link_libraries(test_node_images PRIVATE node_world)
target_link_libraries(test_node_manifests PRIVATE node_world)
target_link_libraries(test_node_firewall PRIVATE node_world)
target_link_libraries(test_node_recheck PRIVATE node_world)
target_link_options(test_promote PRIVATE -Wl,--wrap=web_get)
target_link_options(test_rejoin PRIVATE -Wl,--wrap=web_get)
target_link_options(test_backup PRIVATE -Wl,--wrap=statvfs,--wrap=dial_kubelet)
target_link_options(test_disk_check PRIVATE -Wl,--wrap=statvfs)
target_link_options(test_pressure PRIVATE -Wl,--wrap=statvfs)

target_link_options(test_filter PRIVATE -Wl,--wrap=seccomp_load)

# Pods, a disk and a line that are made up.
foreach(function clock_gettime restic_read space_check syncfs freeze_begin settings_connect files_text)
  target_link_options(test_save PRIVATE -Wl,--wrap=${function})
endforeach()

# A clock that skips.
target_link_options(test_certificates PRIVATE -Wl,--wrap=clock_gettime)
target_link_options(test_kube_prove PRIVATE -Wl,--wrap=clock_gettime,--wrap=spawn_pause,--wrap=ioctl)

# All ways in which the root side starts a program or changes a file.
foreach(function execve open fopen mkostemp mkdir rename remove rmdir unlink symlink chmod chown utimensat sethostname)
  target_link_options(test_taken_over PRIVATE -Wl,--wrap=${function})
endforeach()

# An agent and an executor that are made up.
foreach(function geteuid local_run command_connect control_ask control_close)
  target_link_options(test_why_gather PRIVATE -Wl,--wrap=${function})
endforeach()
foreach(function control_ask daemon_owns daemon_remove)
  target_link_options(test_leave PRIVATE -Wl,--wrap=${function})
endforeach()
foreach(function command_connect control_ask control_close)
  target_link_options(test_completion PRIVATE -Wl,--wrap=${function})
endforeach()

# Members that are made up, and a disk that is full.
foreach(test test_sharing test_sharing_images)
  target_sources(${test} PRIVATE sharing_world.c)
  foreach(function node_member_count node_member_view node_giver pwrite statvfs)
    target_link_options(${test} PRIVATE -Wl,--wrap=${function})
  endforeach()
endforeach()
# Files without the users that a name service has.
target_link_options(test_account PRIVATE -Wl,--wrap=fopen)

# These wait for most of their time. They begin first, and two at once, so that both processors have work beside them; then
# those with most work.
foreach(test kube_verify transport sharing sharing_images)
  set_tests_properties(unit.test_${test} PROPERTIES COST 100 RESOURCE_LOCK waiting)
endforeach()
set_tests_properties(unit.test_transport unit.test_sharing unit.test_sharing_images PROPERTIES RESOURCE_LOCK waiting-too)
set_tests_properties(unit.test_install unit.test_images_steps PROPERTIES COST 90)

# What takes long and hangs on little of the source runs with the slow checks.
set_tests_properties(unit.test_taken_over unit.test_passphrase unit.test_backup_lock unit.test_patience
  unit.test_node_masters unit.test_share unit.test_retention unit.test_manifest_check PROPERTIES LABELS "unit;long")
# The sanitizers make these four to seven times slower.
set_tests_properties(unit.test_fix unit.test_install unit.test_node_health PROPERTIES LABELS "unit;long")
# kpeer runs restic at a low priority, so other tests would starve it.
set_tests_properties(unit.test_backup_history unit.test_repository_access unit.test_save PROPERTIES LABELS "unit;long" RUN_SERIAL ON)
