#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

// Where hearsay's own options end on a command line, and where the command of `run` begins.
// Whatever could narrow or change the targets is honoured or refused; only `--` makes it an
// argument. `words` is the line without the program's name, and `verb` the one that it calls.
namespace hearsay::client {

// `word` may have a value, as in --to=web1.
bool has_option(const CLI::App& verb, const std::string& word);

// The name of the option in a word, without its value.
// Also as it arrives from a document, with a dash for "--" or a no-break space before its value,
// and from a quoted variable or a broken continuation line, with blanks inside the word.
std::string option_name_in(const std::string& word);

// Whether a word among the arguments of a command that `verb` starts is also an option of hearsay.
bool is_own_option(const CLI::App& verb, const std::string& word);

// Slips that would run another command than is meant, or on other hosts. Empty: none.
std::string slip_in_line(const std::vector<std::string>& words, const CLI::App& verb);

// If `verb` is `run`: all behind its own options becomes one word, which the library leaves alone.
void join_command_of_run(std::vector<std::string>& words, const CLI::App& verb);

// The words between the value of a selection option and the next option, such as db2 in
// `--except db1 db2`. They begin the command, unless they were meant as further hosts.
struct SelectionTail {
    std::string option;
    std::vector<std::string> words;
    // The line would be whole without them: it goes on with a word of hearsay's, or is a dry run.
    bool needs_no_program = false;
};
SelectionTail selection_tail(const std::vector<std::string>& words, const CLI::App& verb);

}  // namespace hearsay::client
