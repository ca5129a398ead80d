#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace hearsay::host {

// Finds the readers that a topic may concern, without a look at the others. A pattern is filed
// under its text up to the first wildcard, so a reader that is found still has to match the topic.
template <typename Reader>
class TopicIndex {
public:
    // Replaces the patterns of the reader. Readers are found in the order of their numbers, which
    // unlike their addresses is the same in each run of a simulation.
    void set(std::uint64_t number, Reader& reader, const std::vector<std::string>& patterns) {
        erase(number);
        if (patterns.empty()) return;
        Entry& entry = readers_[number];
        entry.reader = &reader;
        for (const std::string& pattern : patterns) {
            const std::size_t wildcard = pattern.find_first_of("*?");
            entry.keys.emplace(wildcard, pattern.substr(0, wildcard));
        }
        for (const auto& [shelf, text] : entry.keys) shelves_[shelf][text].insert(number);
    }

    void erase(std::uint64_t number) {
        is_found_valid_ = false;
        const auto node = readers_.extract(number);
        if (!node) return;
        for (const auto& [shelf, text] : node.mapped().keys) {
            Shelf& texts = shelves_[shelf];
            texts[text].erase(number);
            if (texts[text].empty()) texts.erase(text);
            if (texts.empty()) shelves_.erase(shelf);
        }
    }

    bool empty() const { return readers_.empty(); }

    std::vector<Reader*> all() const {
        std::vector<Reader*> all;
        all.reserve(readers_.size());
        for (const auto& [number, entry] : readers_) all.push_back(entry.reader);
        return all;
    }

    // Each reader once. The result stays as it is until the next find().
    const std::vector<Reader*>& find(std::string_view topic) {
        if (is_found_valid_ && topic == found_for_) return found_;  // most have the last topic
        is_found_valid_ = true;
        found_for_ = topic;
        numbers_.clear();
        for (const auto& [shelf, texts] : shelves_)
            if (const auto hit = texts.find(topic.substr(0, shelf)); hit != texts.end())
                numbers_.insert(numbers_.end(), hit->second.begin(), hit->second.end());
        std::ranges::sort(numbers_);
        numbers_.erase(std::unique(numbers_.begin(), numbers_.end()), numbers_.end());
        found_.clear();
        for (const std::uint64_t number : numbers_) found_.push_back(readers_.at(number).reader);
        return found_;
    }

private:
    // There is a shelf for each length of prefix, and one for exact topics, with the length npos.
    using Shelf = std::map<std::string, std::set<std::uint64_t>, std::less<>>;
    struct Entry {
        Reader* reader = nullptr;
        std::set<std::pair<std::size_t, std::string>> keys;  // shelf and text
    };

    std::map<std::uint64_t, Entry> readers_;
    std::map<std::size_t, Shelf> shelves_;
    std::string found_for_;
    std::vector<std::uint64_t> numbers_;  // reused
    std::vector<Reader*> found_;
    bool is_found_valid_ = false;
};

}  // namespace hearsay::host
