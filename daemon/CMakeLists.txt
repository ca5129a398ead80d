file(GLOB_RECURSE GOSSIP_SOURCES CONFIGURE_DEPENDS gossip/*.cc)
add_library(hearsay_gossip STATIC ${GOSSIP_SOURCES})
hearsay_unite(hearsay_gossip)
target_link_libraries(hearsay_gossip PUBLIC hearsay_base hearsay_crypto hearsay_wire hearsay_config)

file(GLOB_RECURSE MESSAGING_SOURCES CONFIGURE_DEPENDS messaging/*.cc)
add_library(hearsay_messaging STATIC ${MESSAGING_SOURCES})
hearsay_unite(hearsay_messaging AS_ONE)
target_link_libraries(hearsay_messaging PUBLIC hearsay_api hearsay_gossip)

pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.32)
file(GLOB JOB_STORE_SOURCES CONFIGURE_DEPENDS job_store/*.cc)
add_library(hearsay_job_store STATIC ${JOB_STORE_SOURCES})
hearsay_unite(hearsay_job_store)
target_link_libraries(hearsay_job_store PUBLIC hearsay_messaging hearsay_os PRIVATE PkgConfig::SQLITE)

pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
find_package(nlohmann_json REQUIRED)

file(GLOB_RECURSE HOST_SOURCES CONFIGURE_DEPENDS *.cc)
list(FILTER HOST_SOURCES EXCLUDE REGEX "/daemon/(gossip/.*|messaging/.*|job_store/.*|main|codec_check|operator_new)\\.cc$")
add_library(hearsay_host STATIC ${HOST_SOURCES})
hearsay_unite(hearsay_host)
target_link_libraries(hearsay_host
  PUBLIC hearsay_job_store hearsay_messaging hearsay_os
  PRIVATE hearsay_commit PkgConfig::UV Threads::Threads nlohmann_json::nlohmann_json)

add_executable(hearsayd main.cc)
target_link_libraries(hearsayd PRIVATE hearsay_host)
if(NOT HEARSAY_SANITIZE)
  target_sources(hearsayd PRIVATE operator_new.cc)
endif()
# For authors of codecs: what the daemon asks of a shared object, asked in full.
add_executable(hearsay-codec-check codec_check.cc)
target_link_libraries(hearsay-codec-check PRIVATE hearsay_host)
install(TARGETS hearsay-codec-check RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

install(TARGETS hearsayd RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
