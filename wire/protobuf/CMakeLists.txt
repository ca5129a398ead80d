pkg_check_modules(PROTOBUF_LITE REQUIRED IMPORTED_TARGET protobuf-lite)

add_library(hearsay_protobuf STATIC codec.cc read.cc reader.cc write.cc)
target_link_libraries(hearsay_protobuf PUBLIC hearsay_codec PRIVATE PkgConfig::PROTOBUF_LITE)

hearsay_codec_plugin(codec-protobuf plugin.cc)
target_link_libraries(codec-protobuf PRIVATE hearsay_protobuf)
install(TARGETS codec-protobuf LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}/hearsay")

# For tests: the classes that others would read and write the same bytes with.
if(HEARSAY_TESTS)
  pkg_check_modules(PROTOBUF REQUIRED IMPORTED_TARGET protobuf)
  find_program(PROTOC protoc REQUIRED)
  set(GENERATED "${CMAKE_BINARY_DIR}/generated/wire/protobuf")
  add_custom_command(
    OUTPUT "${GENERATED}/hearsay.pb.cc" "${GENERATED}/hearsay.pb.h"
    COMMAND ${CMAKE_COMMAND} -E make_directory "${GENERATED}"
    COMMAND ${PROTOC} --cpp_out "${GENERATED}" -I "${CMAKE_CURRENT_SOURCE_DIR}" hearsay.proto
    DEPENDS hearsay.proto VERBATIM)
  add_library(hearsay_protobuf_classes STATIC EXCLUDE_FROM_ALL "${GENERATED}/hearsay.pb.cc"
    "${GENERATED}/hearsay.pb.h")
  target_include_directories(hearsay_protobuf_classes SYSTEM PUBLIC "${CMAKE_BINARY_DIR}/generated")
  target_compile_options(hearsay_protobuf_classes PRIVATE -w -O0)
  target_link_libraries(hearsay_protobuf_classes PUBLIC PkgConfig::PROTOBUF)
endif()
