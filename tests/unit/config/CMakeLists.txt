hearsay_test(config_tests LABEL unit LINK hearsay_config)
