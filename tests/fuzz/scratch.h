#pragma once

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "base/insist.h"

namespace hearsay::fuzz {

// A temporary folder, in memory if possible: the code under test calls fsync for every input.
class Scratch {
public:
    Scratch() : path_(access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp") {
        path_ += "/hearsay-fuzz-XXXXXX";
        INSIST(mkdtemp(path_.data()) != nullptr);
    }
    ~Scratch() {
        std::error_code error;
        std::filesystem::remove_all(path_, error);
        INSIST(!error);
    }
    Scratch(const Scratch&) = delete;
    Scratch& operator=(const Scratch&) = delete;

    const std::string& path() const { return path_; }
    std::string operator/(const std::string& name) const { return path_ + "/" + name; }

private:
    std::string path_;
};

inline void write_file(const std::string& path, std::string_view content) {
    std::ofstream file(path, std::ios::binary);
    INSIST((file << content << std::flush).good());
}

inline std::string read_file(const std::string& path) {
    const std::ifstream file(path, std::ios::binary);
    INSIST(file.is_open());
    std::ostringstream content;
    content << file.rdbuf();
    return content.str();
}

}  // namespace hearsay::fuzz
