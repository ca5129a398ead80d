# The libraries of all languages against real daemons: `./dev test libraries`, a step of .ci/run.
foreach(LANGUAGE c python asyncio go node)
  hearsay_script(libraries_scenarios_${LANGUAGE} "libraries;later" scenarios_test.py ${LANGUAGE})
endforeach()
foreach(NAME native python_jobs python_requests python_faults example socket_io)
  hearsay_script(libraries_${NAME} "libraries;later" ${NAME}_test.py)
endforeach()
hearsay_script(libraries_gateway "libraries;later" gateway_test.py Deployment)
hearsay_script(libraries_gateway_long "libraries;long" gateway_test.py HundredHosts)
