hearsay_test(files_tests LABEL unit LINK hearsay_files)
