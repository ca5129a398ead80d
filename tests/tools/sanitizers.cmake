# What HEARSAY_SANITIZE does. Included before any target that is compiled.
add_compile_options(-fsanitize=${HEARSAY_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
add_link_options(-fsanitize=${HEARSAY_SANITIZE})

if(HEARSAY_SANITIZE MATCHES address)
  # An index past a container's size, or an empty optional, is still inside its allocation.
  add_compile_definitions(_GLIBCXX_ASSERTIONS)
  if(HEARSAY_QUICK)
    # Unoptimised code checks `this` in every small template, which is slow to compile. A null pointer
    # still ends in ASan's report, and the daemon keeps all checks.
    list(APPEND HEARSAY_UNOPTIMISED -fno-sanitize=null,alignment,vptr
      --param=asan-instrumentation-with-call-threshold=0)
  endif()
endif()
set(HEARSAY_LIGHTLY_OPTIMISED -Og)

if(NOT HEARSAY_FUZZ)  # libFuzzer handles aborts itself
  add_library(sanitizer_defaults OBJECT "${CMAKE_CURRENT_LIST_DIR}/sanitizer_defaults.c")
  set_target_properties(sanitizer_defaults PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  target_compile_options(sanitizer_defaults PRIVATE -fno-sanitize=all)  # runs before the runtime is ready
  target_compile_definitions(sanitizer_defaults PRIVATE OPTIONS_FILE="${PROJECT_BINARY_DIR}/sanitizer.options")
  target_sources(hearsay_options INTERFACE
    $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:$<TARGET_OBJECTS:sanitizer_defaults>>)
endif()
