#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

namespace hearsay::handlers {

// What one command prints, as lines of our own log: kShownMax bytes are shown, with what begins
// their lines; the rest is counted. The standard output of a command that answers a question is
// kept instead, up to kAnswerMax.
// Output for a sealed event may repeat its text, so none of that is shown.
class Output {
public:
    static constexpr std::size_t kShownMax = std::size_t{64} << 10;
    static constexpr std::size_t kAnswerMax = std::size_t{1} << 20;  // what a message may have

    // `name` begins each line.
    Output(std::string name, bool is_answer, bool is_sealed)
        : name_(std::move(name)), is_answer_(is_answer), is_sealed_(is_sealed) {}

    void take(std::string_view text) { is_answer_ ? keep(text) : show(text); }
    void take_errors(std::string_view text) { show(text); }
    // The command has ended.
    void finish();
    const std::string& last_line() const { return last_line_; }
    const std::string& answer() const { return answer_; }
    // Whether the answer is not all of it.
    bool is_too_long() const { return is_too_long_; }

private:
    void keep(std::string_view text);
    void show(std::string_view text);
    void show_line();

    std::string name_;
    bool is_answer_;
    bool is_sealed_;
    std::string answer_;
    bool is_too_long_ = false;
    std::string line_;
    std::string last_line_;
    std::size_t shown_ = 0;
    std::size_t left_out_ = 0;
};

}  // namespace hearsay::handlers
