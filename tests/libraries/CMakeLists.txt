# The libraries of all languages against real daemons: `./dev test libraries`, a step of .ci/run.
foreach(LANGUAGE c python go node)
  hearsay_script(libraries_scenarios_${LANGUAGE} "libraries;later" scenarios_test.py ${LANGUAGE})
endforeach()
hearsay_script(libraries_native "libraries;later" native_test.py)
