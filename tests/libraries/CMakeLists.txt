# The libraries of all languages against real daemons: `./dev test libraries`, a step of .ci/run.
foreach(LANGUAGE c python asyncio go node)
  hearsay_script(libraries_scenarios_${LANGUAGE} "libraries;later" scenarios_test.py ${LANGUAGE})
  hearsay_script(libraries_faults_${LANGUAGE} "libraries;later" faults_test.py ${LANGUAGE})
endforeach()
hearsay_script(libraries_scenarios_page "libraries;later" scenarios_test.py page Outcomes
  Scenarios.test_restart_before_the_first_message Scenarios.test_slow_reader_gets_a_whole_burst
  Scenarios.test_gap_is_reported)
hearsay_script(libraries_restarts_long "libraries;long" restarts_long_test.py)
hearsay_script(libraries_routed_go "libraries;later" scenarios_test.py go --routed)
foreach(LANGUAGE c python asyncio node)
  hearsay_script(libraries_routed_${LANGUAGE}_long "libraries;long" scenarios_test.py ${LANGUAGE} --routed)
endforeach()
foreach(NAME native forwarded python_client_calls python_jobs python_leases python_posts python_requests python_faults names
    python_threads lost_posts counts c_posts example runbook socket_io grpc)
  hearsay_script(libraries_${NAME} "libraries;later" ${NAME}_test.py)
endforeach()
# For clang-tidy, which reads examples/prices/server.cc. The test generates its own copy.
if(TARGET hearsay_protobuf_classes)
  add_custom_command(OUTPUT "${CMAKE_BINARY_DIR}/generated/prices.pb.h"
    COMMAND ${PROTOC} --cpp_out "${CMAKE_BINARY_DIR}/generated" -I "${PROJECT_SOURCE_DIR}/examples/prices" prices.proto
    DEPENDS "${PROJECT_SOURCE_DIR}/examples/prices/prices.proto" VERBATIM)
  add_custom_target(prices_header DEPENDS "${CMAKE_BINARY_DIR}/generated/prices.pb.h")
endif()
# With an empty cache they compile Go's standard library several times, and grpc-go, beside other tests.
set_tests_properties(libraries_native libraries_grpc PROPERTIES TIMEOUT 1500)
hearsay_script(libraries_recall "libraries;later" recall_test.py Daemon Libraries Commands)
hearsay_script(libraries_recall_celery "libraries;later" recall_test.py Celery)
hearsay_script(libraries_hung_workers "libraries;later" hung_workers_test.py InQueue Celery)
hearsay_script(libraries_hung_workers_in_group "libraries;later" hung_workers_test.py InGroup)
hearsay_script(libraries_late_network "libraries;later" late_network_test.py Short Alone)
hearsay_script(libraries_late_network_long "libraries;long" late_network_test.py Long)
hearsay_script(libraries_gateway "libraries;later" gateway_test.py Deployment)
hearsay_script(libraries_gateway_long "libraries;long" gateway_test.py HundredHosts)
hearsay_script(libraries_celery "libraries;later" celery_test.py Features Kombu Crash Leases)
hearsay_script(libraries_celery_senders "libraries;later" celery_senders_test.py)
hearsay_script(libraries_celery_long "libraries;long" celery_test.py ThreeHosts)
hearsay_script(libraries_celery_scenarios "libraries;later" celery_scenarios_test.py Pools Deployments WebServer Kombu)
hearsay_script(libraries_celery_scenarios_long "libraries;long" celery_scenarios_test.py Gil BadNetwork)
