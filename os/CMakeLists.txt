file(GLOB OS_SOURCES CONFIGURE_DEPENDS *.cc)
add_library(hearsay_os STATIC ${OS_SOURCES})
hearsay_unite(hearsay_os)
target_link_libraries(hearsay_os PUBLIC hearsay_config)
