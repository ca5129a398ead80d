#include "addons/files/store/sealed_names.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <map>

#include "addons/files/local/io.h"
#include "addons/files/store/shape.h"
#include "os/atomic_file.h"

namespace hearsay::files {

std::set<std::string> SealedNames::hosts_of(const std::string& name) const {
    const std::string path = file_of(name);
    std::set<std::string> hosts;
    if (!is_there(path)) return hosts;
    std::ifstream file(path);
    for (std::string host; file >> host;) hosts.insert(host);
    if (!file.eof()) throw Trouble("cannot read " + path);
    return hosts;
}

void SealedNames::add(const std::string& name, const std::set<std::string>& hosts) {
    std::set<std::string> all = hosts_of(name);
    const std::size_t known = all.size();
    all.insert(hosts.begin(), hosts.end());
    if (all.size() == known) return;
    if (mkdir(folder_.c_str(), 0700) != 0 && errno != EEXIST) fail("cannot create " + folder_);
    if (const auto error = os::sync_folder_of(folder_))
        fail("cannot write " + folder_, error.value());
    if (known == 0) make_room();
    std::string text;
    for (const std::string& host : all) text += host + "\n";
    if (const auto error = os::replace_file(file_of(name), text, 0600, os::Durability::synced))
        fail("cannot write " + file_of(name), error.value());
}

void SealedNames::forget(const std::string& name) {
    if (unlink(file_of(name).c_str()) != 0 && errno != ENOENT)
        fail("cannot remove " + file_of(name));
}

std::string SealedNames::file_of(const std::string& name) const {
    return folder_ + "/" + hex_of(hash_of(bytes_of(name)));
}

void SealedNames::make_room() try {
    std::multimap<std::filesystem::file_time_type, std::filesystem::path> by_age;
    for (const auto& entry : std::filesystem::directory_iterator(folder_))
        by_age.emplace(entry.last_write_time(), entry.path());
    if (by_age.size() >= kNamesMax) std::filesystem::remove(by_age.begin()->second);
} catch (const std::filesystem::filesystem_error& error) {
    fail("cannot read " + folder_, error.code().value());
}

}  // namespace hearsay::files
