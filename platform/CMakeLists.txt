find_package(nlohmann_json REQUIRED)

# Figures for Prometheus, for the command and for hearsay-web.
add_library(hearsay_metrics STATIC metrics/metrics.cc)
target_compile_options(hearsay_metrics PRIVATE -O1)
target_link_libraries(hearsay_metrics PUBLIC hearsay_base PRIVATE nlohmann_json::nlohmann_json)
