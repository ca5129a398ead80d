#pragma once

#include <CLI/CLI.hpp>
#include <string>

// What to type instead of a word that the parser does not know. A hint is appended to the error
// as it is, and is empty if nothing comes to mind.
namespace hearsay::client {

// Whether `word` is one of the words of a list such as "pub send emit".
bool is_among(std::string_view spaced_words, const std::string& word);

// The command of this name directly below `level`, hidden ones included; null if there is none.
const CLI::App* verb_named(const CLI::App& level, const std::string& word);

// For a word that stands where a command below `level` is expected.
std::string hint_for_command(const CLI::App& level, const std::string& word);

// For a word that begins with a dash and is no option of `command`.
std::string hint_for_option(const CLI::App& command, const std::string& word);

// The whole error for the words that were left over when `command` was parsed.
std::string extras_text(const CLI::App& app, const CLI::App& command);

}  // namespace hearsay::client
