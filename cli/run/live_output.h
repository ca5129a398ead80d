#pragma once

#include <array>
#include <map>
#include <string>
#include <string_view>

namespace hearsay::client {

// Appends a line of a command's output, safe for a terminal. Tabs part columns, and harm none.
void append_shown_line(std::string& to, std::string_view line);

// Prints the output of `hearsay run --live` as "host: line", each stream of the command to the same
// stream here. Lines of different hosts never mix. It holds one unfinished line for each host and
// stream, and breaks one that is longer than kLineMax.
class LiveOutput {
public:
    static constexpr std::size_t kLineMax = std::size_t{64} << 10;

    // `is_json`: as "output" events on standard output instead.
    explicit LiveOutput(bool is_json) : is_json_(is_json) {}

    void set_run(std::string id) { run_ = std::move(id); }
    // As `on_output` of hearsay_run_plan, with a LiveOutput as its context.
    static void on_output(void* context, const char* host, const char* label, int stream,
                          const void* data, std::size_t size);
    // Prints the last lines that lack their line end: of one host, or of all.
    void finish(const std::string& key);
    void finish();

private:
    struct Source {
        std::string label;
        std::array<std::string, 2> unfinished;
    };

    void take(const std::string& key, const char* label, int stream, std::string_view bytes);
    void add_line(std::string& text, const std::string& key, int stream,
                  std::string_view line) const;
    void print(int stream, const std::string& text) const;

    bool is_json_;
    std::string run_;
    std::map<std::string, Source> sources_;  // by key
};

}  // namespace hearsay::client
