#include "addons/handlers/run/reports.h"

#include <sys/stat.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "addons/handlers/run/causes.h"
#include "os/atomic_file.h"
#include "os/service_log.h"

namespace hearsay::handlers {

// A user's name with white space is cut there, which only hides the run from that user.
std::string Reports::outcome_of(const Entry& entry) {
    const api::RunReport& report = entry.report;
    const std::string word = name_of(report.status) + ("," + std::to_string(report.exit_code)) +
                             "," + report.cause + "," + report.began_boot + "," + entry.sealed_to +
                             "," + report.user;
    return word.substr(0, word.find_first_of(" \t\n\v\f\r"));
}

std::optional<Reports::Entry> Reports::from_outcome(const std::string& word) {
    Entry entry;
    api::RunReport& report = entry.report;
    std::string status;
    std::string code;
    std::istringstream fields(word);
    for (std::string* const field :
         {&status, &code, &report.cause, &report.began_boot, &entry.sealed_to})
        if (!std::getline(fields, *field, ',')) return std::nullopt;
    std::getline(fields, report.user);
    report.status = api::from_word<api::RunState>(status);
    std::from_chars(code.data(), code.data() + code.size(), report.exit_code);
    report.is_receipt = true;
    report.why = report.exit_code > 0 && report.cause.empty() ? "ended with " + code
                                                              : text_of_cause(report.cause);
    return entry;
}

std::string Reports::file_of(std::string id, bool is_sealed) const {
    std::ranges::replace(id, '/', '-');
    return folder_ + id + (is_sealed ? ".sealed" : "");
}

std::optional<Reports::Entry> Reports::find(const std::string& id) const {
    if (const auto found = unsaved_.find(id); found != unsaved_.end()) return found->second;
    for (const bool is_sealed : {true, false}) {
        std::ifstream file(file_of(id, is_sealed));
        std::string sealed_to;
        if (is_sealed && (!std::getline(file, sealed_to) || sealed_to.empty())) continue;
        std::ostringstream text;
        text << file.rdbuf();
        if (const auto report = api::RunReport::read(text.str())) return Entry{*report, sealed_to};
    }
    return std::nullopt;
}

void Reports::save(const std::string& id, const Entry& entry) {
    const bool is_sealed = !entry.sealed_to.empty();
    const std::string file = file_of(id, is_sealed);
    const std::string text = (is_sealed ? entry.sealed_to + "\n" : "") + entry.report.text();
    (void)os::make_folder(folder_, 0700);  // if that fails, so does the file
    make_room_for(file);
    unsaved_.erase(id);
    if (const auto failure = os::replace_file(file, text, 0600, os::Durability::synced)) {
        os::log_warning("the report of run " + id + " is in memory only: " + failure.message());
        if (unsaved_.size() >= kUnsavedMax) unsaved_.erase(unsaved_.begin());
        unsaved_[id] = entry;
    }
}

void Reports::make_room_for(const std::string& file) const {
    namespace fs = std::filesystem;
    std::error_code error;
    std::multimap<fs::file_time_type, fs::path> files;
    for (fs::directory_iterator entry(folder_, error), last; !error && entry != last;
         entry.increment(error))
        if (entry->path() != file) files.emplace(entry->last_write_time(error), entry->path());
    while (files.size() >= kCountMax) fs::remove(files.extract(files.begin()).mapped(), error);
}

void Reports::clear() {
    unsaved_.clear();
    std::error_code error;
    std::filesystem::remove_all(folder_, error);
    if (error) os::log_warning("cannot remove " + folder_ + ": " + error.message());
}

}  // namespace hearsay::handlers
