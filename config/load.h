#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/settings/config.h"
#include "config/text/problem.h"

// From files to a Config, with everything wrong with them told at once.
namespace hearsay::config {

enum class MainFile { required, optional };

struct Loaded {
    Config config;                   // to be used only if there are no problems
    std::vector<Problem> problems;   // by file, line and column
    std::vector<Problem> doubts;     // what is allowed and could be meant otherwise
    std::vector<std::string> files;  // read, in this order
    std::vector<std::string> unknown = {};  // only of load_from_daemon()

    bool is_good() const { return problems.empty(); }
};

// Reads `main_file`, then conf.d/*.toml beside it by name in byte order (hidden files are left
// out). What comes later wins: tables are merged by key, [[api.topic]] tables add up, everything
// else is replaced. Each file is at most 256 KiB, in UTF-8. Never throws for what a file holds.
// Folders and socket that no file names are those of the current installation.
Loaded load_files(const std::string& main_file, MainFile need = MainFile::required);

// The main file of a file in a folder conf.d: hearsay.toml beside that folder. Of every other file,
// and of one that is not there, itself.
std::string main_file_of(const std::string& file);

// The files of conf.d that load_files() does not read, as they are not called *.toml; without
// hidden ones. By name.
std::vector<std::string> files_left_out(const std::string& main_file);

// As load_files(), for one text, which problems call `file_name`. Keys that it leaves out
// are as in `base`.
Loaded load_text(std::string_view text, std::string_view file_name, const Config& base = {});

// The text of `config.show`, from a daemon that may be of a later release. Sections and keys that
// this one does not know are left out, and named in `unknown`.
Loaded load_from_daemon(std::string_view text);

}  // namespace hearsay::config
