#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "config/file_writers.h"
#include "config/text/problem.h"

// Which command runs for which messages, as /etc/hearsay/handlers.d/*.toml says it.
namespace hearsay::config {

// One table [[on]] or [[run]].
struct Handler {
    std::string name;  // "deploy.toml", and "deploy.toml#2" for the second of a file
    unsigned line = 0;
    std::string topic;              // a pattern: config/text/glob.h
    std::vector<std::string> from;  // keys, names and roles of hosts; "*": all
    std::vector<std::string> run;   // the program, by its whole path, and its words
    std::string user;
    Duration timeout = std::chrono::minutes(5);
    bool answer = false;        // it runs for questions too: what it prints is the answer
    bool again = false;         // a run that was cut off begins again
    bool takes_orders = false;  // [[run]]: the command is what `hearsay run` says
    bool once = false;          // of all hosts that have this handler, one runs it for a message
    std::string file = {};      // a pattern: it runs for shared files of such names, when whole
    bool sealed = false;        // it refuses what was sent in plain text
    std::string group = {};     // it is a worker of this queue group
    std::string queue = {};     // or of this durable queue
    bool names_only_queue = false;  // it takes the queue as it is, and its `topic` is "*"
    Duration grace = {};
    Duration cut_off_wait = {};  // Duration::max(): for ever
    int final_exit_code = 0;     // by which its command fails a job or message for good; 0: none
    bool ordered = true;  // a message waits for an earlier one of its publisher that is missing
    bool retry = true;    // the command runs again for a message until it succeeds

    bool is_worker() const { return !group.empty() || !queue.empty(); }
    bool operator==(const Handler&) const = default;
};

struct HandlerFile {
    std::string file;
    std::vector<Handler> handlers;  // to be used only if there are no problems
    std::vector<Problem> problems;
    // Words that no message can match. They are mistakes, but the rest of such a file works.
    std::vector<Problem> dead_words = {};
    std::string text = {};
    bool says_nothing = false;         // it is empty, or all remarks
    std::vector<Problem> doubts = {};  // what is valid and may be meant otherwise

    // Both kinds.
    std::vector<Problem> mistakes() const;
};

// The daemon's most for a worker's grace and cut-off wait. The latter can also be "forever".
inline constexpr Duration kLeaseTimeMax = std::chrono::days(30);
bool is_forever(std::string_view text);

// Whether it can be the key of a host, or as much of one as `hearsay members` shows, or more.
bool is_key_word(std::string_view word);

// Every file by name. One that another account than root can write has a problem.
std::vector<HandlerFile> load_handlers(const std::string& folder, FileUse use = FileUse::installed);
HandlerFile load_handler_file(const std::string& file, FileUse use = FileUse::installed);
// As if the text were in `file`.
HandlerFile read_handlers(std::string_view text, const std::string& file);

}  // namespace hearsay::config
