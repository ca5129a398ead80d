# cmake -DOUTPUT=FILE -P commit.cmake: writes the source of commit.h, and leaves it untouched if it is current.
execute_process(COMMAND sh "${CMAKE_CURRENT_LIST_DIR}/commit.sh"
  OUTPUT_VARIABLE COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(CONFIGURE OUTPUT "${OUTPUT}" CONTENT "#include \"config/commit.h\"

const char* hearsay::config::commit() { return \"${COMMIT}\"; }
")
