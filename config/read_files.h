#pragma once

#include <string>
#include <vector>

#include "config/load.h"

namespace hearsay::config {

inline constexpr std::size_t kFileSizeMax = 256 * 1024;
inline constexpr const char* kNotRead = "not read, as its name does not end in .toml";

struct FileText {
    std::string name;
    std::string text;
    std::string error;  // why there is no text; empty: there is
};

FileText read_file(const std::string& name);
// The main file and conf.d/*.toml beside it, as load_files describes. A main file that is
// optional and not there is left out, as is a conf.d that is not there.
std::vector<FileText> read_files(const std::string& main_file, MainFile need);
// The *.toml of a folder by name; none if it is not there.
std::vector<FileText> read_folder(const std::string& folder);

// The names of all else in it that is not hidden.
std::vector<std::string> left_out_of(const std::string& folder);
// A sentence for each file that is not read for its name, but scripts and what is put aside.
std::vector<std::string> unread_files_in(const std::string& folder);

}  // namespace hearsay::config
