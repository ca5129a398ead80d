#pragma once

#include <string>
#include <vector>

#include "config/settings/config.h"

namespace hearsay::client::setup {

// The options of `hearsay setup`, as they were typed.
struct Options {
    std::string create;
    bool joins = false;
    std::string token_file;
    std::vector<std::string> seeds;
    std::vector<std::string> tags;
    std::vector<std::string> run_from;
    std::string run_user = "nobody";
    std::vector<std::string> files_from;
    std::vector<std::string> components;
    bool adds_grants = false;
    bool is_no_start = false;
    bool is_dry_run = false;
    bool is_json = false;
};

// What they ask for. Lists are sorted and without repeats, so the order of options changes nothing.
// An empty list leaves that part of the host as it is.
struct Request {
    // Throws Stop with the exit code for wrong usage.
    explicit Request(const Options& options);

    std::vector<config::HostPort> seeds;
    std::vector<config::Tag> tags;
    std::vector<std::string> run_from;  // "@ROLE" or a key
    std::string run_user;
    std::vector<std::string> files_from;  // also "*"
    std::vector<std::string> components;  // units, without "hearsay-"
};

// Roles, keys and "*" in the form and order of a Request.
std::vector<std::string> canonical_grantees(std::vector<std::string> words);

}  // namespace hearsay::client::setup
