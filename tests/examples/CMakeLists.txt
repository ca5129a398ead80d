# What README.md, the tutorial, the manual and docs/examples show, exactly as it stands there. A missing language
# skips its cases.
function(example_test NAME)
  hearsay_script("examples_${NAME}" e2e ${ARGN})
endfunction()

set(HEADINGS "Python" "A service" "Jobs" "asyncio" "Plain Python" "Shell" "Node.js" "Go" "A first exchange"
  "A service in Go" "A service in Node.js")
# What is built outside this tree does not know of its sanitizers.
if(NOT HEARSAY_SANITIZE)
  list(APPEND HEADINGS "C" "C++" "A worker in C")
  example_test(codec codec_test.py)
  example_test(outside outside_test.py)
  # These two compile for a minute.
  set_property(TEST examples_codec examples_outside APPEND PROPERTY LABELS long)
  example_test(fetched outside_test.py -k fetched)
  hearsay_slow(examples_fetched)
endif()
foreach(HEADING ${HEADINGS})
  string(TOLOWER "${HEADING}" NAME)
  string(REGEX REPLACE "[ .]" "_" NAME "${NAME}")
  example_test("${NAME}" examples_test.py "${HEADING}")
endforeach()
example_test(readme readme_test.py)
example_test(recipes recipes_test.py)
example_test(tutorial tutorial_test.py)
example_test(answers answers_test.py)
example_test(asking asking_test.py)
example_test(schedule schedule_test.py)
example_test(scripts scripts_test.py)
example_test(serf serf_test.py)
example_test(ansible ansible_test.py)
hearsay_slow(examples_ansible)
