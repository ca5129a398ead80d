#include "config/read_files.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <system_error>

namespace hearsay::config {
namespace {

namespace fs = std::filesystem;

std::string words_of(int error) { return std::generic_category().message(error); }

fs::path directory_beside(const std::string& main_file) {
    return fs::path(main_file).parent_path() / "conf.d";
}

bool is_toml(const std::string& name) { return name.ends_with(".toml"); }

// All but the hidden ones, by name.
std::vector<std::string> list(const fs::path& directory, std::error_code& error) {
    std::vector<std::string> names;
    for (fs::directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error))
        if (!entry->path().filename().native().starts_with('.'))
            names.push_back(entry->path().native());
    std::ranges::sort(names);
    return names;
}

void add_directory(const fs::path& directory, std::vector<FileText>& files) {
    std::error_code error;
    const std::vector<std::string> names = list(directory, error);
    if (error && error != std::errc::no_such_file_or_directory)
        files.push_back({directory.native(), "", "cannot be read: " + error.message()});
    for (const std::string& name : names) {
        if (!is_toml(name)) continue;
        // Opening a named pipe would wait for a writer, perhaps for ever.
        files.push_back(fs::is_fifo(name, error) ? FileText{name, "", "is a named pipe, not a file"}
                                                 : read_file(name));
    }
}

bool is_there(const std::string& name) {
    std::error_code error;
    return fs::symlink_status(name, error).type() != fs::file_type::not_found;
}

}  // namespace

FileText read_file(const std::string& name) {
    FileText file{name, "", ""};
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> stream(std::fopen(name.c_str(), "rbe"),
                                                                 std::fclose);
    if (stream == nullptr) {
        file.error = "cannot be read: " + words_of(errno);
        return file;
    }
    file.text.resize(kFileSizeMax + 1);
    file.text.resize(std::fread(file.text.data(), 1, file.text.size(), stream.get()));
    if (std::ferror(stream.get()) != 0)
        file.error = "cannot be read: " + words_of(errno);
    else if (file.text.size() > kFileSizeMax)
        file.error = "is too large; at most 256KiB";
    if (!file.error.empty()) file.text.clear();
    return file;
}

std::vector<FileText> read_files(const std::string& main_file, MainFile need) {
    std::vector<FileText> files;
    if (need == MainFile::required || is_there(main_file)) files.push_back(read_file(main_file));
    add_directory(directory_beside(main_file), files);
    return files;
}

std::vector<FileText> read_folder(const std::string& folder) {
    std::vector<FileText> files;
    add_directory(folder, files);
    return files;
}

std::string main_file_of(const std::string& file) {
    std::error_code error;
    const fs::path folder = fs::path(file).parent_path();
    if (!fs::exists(file, error) || fs::absolute(file).parent_path().filename() != "conf.d")
        return file;
    return (folder / ".." / "hearsay.toml").lexically_normal().native();
}

std::vector<std::string> files_left_out(const std::string& main_file) {
    return left_out_of(directory_beside(main_file));
}

std::vector<std::string> left_out_of(const std::string& folder) {
    std::error_code unreadable;  // load_files() tells
    std::vector<std::string> names = list(folder, unreadable);
    std::erase_if(names, is_toml);
    return names;
}

std::vector<std::string> unread_files_in(const std::string& folder) {
    constexpr std::array kAside{"~",          "#",         ".bak",      ".old",     ".orig",
                                ".save",      ".off",      ".disabled", ".example", ".dpkg-old",
                                ".dpkg-dist", ".dpkg-new", ".md",       "README"};
    const auto is_script = [](const std::string& name) {
        std::error_code error;
        return std::filesystem::is_regular_file(name, error) &&
               read_file(name).text.starts_with("#!");
    };
    std::vector<std::string> found;
    for (const std::string& name : left_out_of(folder))
        if (std::ranges::none_of(kAside, [&](const char* end) { return name.ends_with(end); }) &&
            !is_script(name))
            found.push_back(name + ": " + kNotRead);
    return found;
}

}  // namespace hearsay::config
