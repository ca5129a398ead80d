#pragma once

#include <cstdint>
#include <string>

#include "platform/json.h"

namespace hearsay::client::setup {

// What `hearsay setup` has done. Text is printed at once, so that it is there if a later step hangs
// or fails; JSON at the end, also after a failure.
class Report {
public:
    Report(bool is_dry_run, bool is_json) : is_dry_run_(is_dry_run), is_json_(is_json) {}

    bool is_dry_run() const { return is_dry_run_; }
    bool has_changes() const { return !changes_.empty(); }

    // Call it when the change is made. `action` is a verb in the imperative: "write".
    void add_change(const std::string& action, const std::string& target,
                    const std::string& detail = "");
    void add_port(std::uint16_t port, const std::string& protocol, const std::string& purpose);
    // What the operator has yet to do or know.
    void add_note(const std::string& text);

    void print_success() const;
    void print_failure(const std::string& error) const;

private:
    Json to_json() const;

    bool is_dry_run_;
    bool is_json_;
    Json changes_ = Json::array();
    Json ports_ = Json::array();
    Json notes_ = Json::array();
};

}  // namespace hearsay::client::setup
