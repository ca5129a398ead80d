find_package(nlohmann_json REQUIRED)

file(GLOB PLATFORM_SOURCES CONFIGURE_DEPENDS *.cc)
add_library(hearsay_platform STATIC ${PLATFORM_SOURCES})
hearsay_unite(hearsay_platform)
target_compile_options(hearsay_platform PRIVATE -O1)
target_link_libraries(hearsay_platform PUBLIC hearsay_client hearsay_os nlohmann_json::nlohmann_json)

# Figures for Prometheus, for the command and for hearsay-web.
add_library(hearsay_metrics STATIC metrics/counter_help.cc metrics/metrics.cc)
target_compile_options(hearsay_metrics PRIVATE -O1)
target_link_libraries(hearsay_metrics PUBLIC hearsay_api hearsay_client PRIVATE nlohmann_json::nlohmann_json)
