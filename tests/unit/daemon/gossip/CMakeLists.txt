# Whole nodes to play with, for the fuzz targets too; the cheap signatures are the simulator's.
file(GLOB GROUND CONFIGURE_DEPENDS *.cc)
list(FILTER GROUND EXCLUDE REGEX "_test\\.cc$")
add_library(fuzz_ground STATIC ${GROUND} "${CMAKE_SOURCE_DIR}/tests/sim/world/cheap_crypto.cc")
hearsay_unite(fuzz_ground AS_ONE)
target_link_libraries(fuzz_ground PUBLIC hearsay_gossip hearsay_options)

hearsay_test(gossip_tests LABEL unit LINK fuzz_ground hearsay_host)  # the host seals
hearsay_link_first(gossip_tests hearsay_gossip)
get_target_property(SOURCES gossip_tests SOURCES)
list(REMOVE_ITEM SOURCES ${GROUND})
set_target_properties(gossip_tests PROPERTIES SOURCES "${SOURCES}")
