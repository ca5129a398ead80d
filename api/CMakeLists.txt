file(GLOB_RECURSE API_SOURCES CONFIGURE_DEPENDS *.cc)
add_library(hearsay_api STATIC ${API_SOURCES})
hearsay_unite(hearsay_api AS_ONE)
target_link_libraries(hearsay_api PUBLIC hearsay_base PRIVATE resolv)  # the part of glibc that decodes base64
