#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "api/run.h"

namespace hearsay::handlers {

// How the last kCountMax runs ended, a file for each. One that cannot be written stays in memory.
//
// The file of a sealed run ends in ".sealed". Its first line is the key of the host that may read
// it.
class Reports {
public:
    static constexpr std::size_t kCountMax = 128;
    static constexpr std::size_t kUnsavedMax = 16;
    static constexpr const char* kSealedWhy =
        "the run is sealed: only the host that started it may ask, with --sealed";

    struct Entry {
        api::RunReport report;
        std::string sealed_to = {};  // empty: the run was not sealed
    };

    // The entry without its texts, in one word for the journal, which outlasts the files. And back,
    // as a receipt; nullopt: it is no such word.
    static std::string outcome_of(const Entry& entry);
    static std::optional<Entry> from_outcome(const std::string& word);

    explicit Reports(const std::string& state) : folder_(state + "/reports/") {}

    std::optional<Entry> find(const std::string& id) const;
    void save(const std::string& id, const Entry& entry);
    void clear();

private:
    std::string file_of(std::string id, bool is_sealed) const;
    void make_room_for(const std::string& file) const;

    std::string folder_;
    std::map<std::string, Entry> unsaved_;
};

}  // namespace hearsay::handlers
