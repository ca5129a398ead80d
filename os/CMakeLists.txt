file(GLOB OS_SOURCES CONFIGURE_DEPENDS *.cc)
add_library(hearsay_os STATIC ${OS_SOURCES})
hearsay_unite(hearsay_os)
target_link_libraries(hearsay_os PUBLIC hearsay_config PRIVATE Threads::Threads)

# Apart, so that hearsayd has no code that starts a process.
file(GLOB PROCESS_SOURCES CONFIGURE_DEPENDS process/*.cc)
add_library(hearsay_process STATIC ${PROCESS_SOURCES})
hearsay_unite(hearsay_process)
target_link_libraries(hearsay_process PUBLIC hearsay_os)

add_executable(hearsay-watchdog process/watchdog/main.cc)
target_link_libraries(hearsay-watchdog PRIVATE hearsay_os)
install(TARGETS hearsay-watchdog RUNTIME DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/hearsay)
