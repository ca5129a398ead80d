#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/hearsay.hpp"
#include "client/run/host.h"

namespace hearsay::client::runs {

inline constexpr std::size_t kWordsListedMax = 16;  // further keys travel outside `to`

// The daemon has turned names into keys, and marked roles with "@".
bool is_key_word(const std::string& word);

// The kept message that makes offline hosts run a command when they return, as this host's daemon
// has it: docs/internals/RUN-PROTOCOL.md, "Queued orders". Everything throws Error.
struct QueuedOrder {
    std::string id;  // also that of the run
    std::vector<std::string> to;
    bool is_sealed = false;
    bool is_own = false;
    std::map<std::string, std::string> promised;  // labels by key, as the next
    std::map<std::string, std::string> waiting;   // for these it has not been acknowledged
    std::optional<Error> unsaved = {};  // it has been sent, but is not on this host's disk
    api::RunConditions conditions = {};
    std::size_t unlisted_files = 0;  // the oldest offers, for which the order had no room

    // `to` empty: all hosts. For a sealed order it has whole keys.
    static QueuedOrder publish(Client& daemon, const Plan& plan, const std::vector<std::string>& to,
                               Secrecy secrecy, const Hosts& promised);
    // Nullopt: there is none, or it has expired or been withdrawn.
    static std::optional<QueuedOrder> find(Client& daemon, const std::string& id);
    // If that order has been withdrawn, returns when this is on disk: an earlier try may have
    // failed.
    static void await_withdrawal(Client& daemon, const std::string& id);
    // The hosts that have published a report on this run, each with `reported`.
    static Hosts reports(Client& daemon, const std::string& id);

    // Whether `to` has this key, as opposed to a tag or role that may select it.
    bool names(const std::string& key) const;
    // The words of `to` that are no keys.
    std::vector<std::string> open_words() const;
    bool is_open() const { return to.empty() || !open_words().empty(); }

    // Whether it is for no host but these.
    bool is_only_for(const Hosts& hosts) const;

    void withdraw(Client& daemon) const;
    void cancel_for(Client& daemon, const std::vector<std::string>& keys) const;
};

}  // namespace hearsay::client::runs
