# What a package of any distribution wants beside the two programs. Debian's own files (unit,
# user, maintainer scripts) are in debian/.
install(FILES man/hearsayd.8 man/hearsay-web.8 man/hearsay-handlers.8 DESTINATION "${CMAKE_INSTALL_MANDIR}/man8")
install(FILES man/hearsay.1 DESTINATION "${CMAKE_INSTALL_MANDIR}/man1")
install(FILES man/hearsay.toml.5 DESTINATION "${CMAKE_INSTALL_MANDIR}/man5")
install(FILES man/hearsay-services.8 man/hearsay-dns.8 DESTINATION "${CMAKE_INSTALL_MANDIR}/man8")
install(FILES man/hearsay-once.1 man/hearsay-hold.1 DESTINATION "${CMAKE_INSTALL_MANDIR}/man1")
install(FILES completions/hearsay.bash
  DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" RENAME hearsay)
install(FILES completions/_hearsay DESTINATION "${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions")
install(FILES completions/hearsay.fish
  DESTINATION "${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d")
install(FILES man/hearsay-files.8 DESTINATION "${CMAKE_INSTALL_MANDIR}/man8")
install(PROGRAMS allow-socket-buffers DESTINATION "${CMAKE_INSTALL_LIBEXECDIR}/hearsay")
install(FILES firewalld/hearsay.xml firewalld/hearsay-files.xml DESTINATION lib/firewalld/services)
install(FILES "${PROJECT_SOURCE_DIR}/wire/flatbuffers/hearsay.fbs"
  DESTINATION "${CMAKE_INSTALL_DATADIR}/hearsay")
install(FILES monitoring/grafana-dashboard.json monitoring/prometheus-rules.yml
  DESTINATION "${CMAKE_INSTALL_DATADIR}/hearsay")

# What codecs outside this tree are built with: docs/internals/CODECS.md.
hearsay_install_pkgconfig(hearsay-codec)
foreach(HEADER base/bytes.h base/endpoint.h crypto/ids.h wire/codec.h wire/codec_check.h
    wire/codec_plugin.h wire/frame.h wire/frame_limits.h wire/limits.h wire/sample_frames.h)
  get_filename_component(FOLDER "${HEADER}" DIRECTORY)
  install(FILES "${PROJECT_SOURCE_DIR}/${HEADER}"
    DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/hearsay/codec/${FOLDER}")
endforeach()
install(TARGETS hearsay_codec ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}")
install(FILES man/hearsay-codec-check.1 DESTINATION "${CMAKE_INSTALL_MANDIR}/man1")
if(HEARSAY_PROTOBUF)
  install(FILES "${PROJECT_SOURCE_DIR}/wire/protobuf/hearsay.proto"
    DESTINATION "${CMAKE_INSTALL_DATADIR}/hearsay")
endif()

if(HEARSAY_TESTS)
  add_test(NAME version_is_one
    COMMAND "${PROJECT_SOURCE_DIR}/tests/package/version.sh"
      "$<TARGET_FILE:hearsayd>" "$<TARGET_FILE:hearsay>")
  set_tests_properties(version_is_one PROPERTIES LABELS unit)
endif()
