#pragma once

#include <sys/types.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/settings/config.h"
#include "daemon/api/access/account.h"
#include "daemon/api/lines/request.h"

namespace hearsay::host {

// Who is at the other end of a connection, as the kernel says.
struct Peer {
    uid_t uid = 0;
    gid_t gid = 0;
    std::vector<gid_t> groups;  // supplementary
    pid_t pid = 0;
};

// What the system knows under a name; replaced in tests.
struct AccountNames {
    std::function<Account(const std::string&)> user;
    std::function<Account(const std::string&)> group;
    // The user of a unit such as "hearsay-files", if it has run.
    std::function<std::optional<uid_t>(const std::string&)> user_of_unit = nullptr;

    static AccountNames of_system();
};

// The users of hearsay-web and hearsay-files, which listen on TCP. They are in the socket's group
// only to reach it, so neither an empty list nor a group gives them anything.
inline constexpr const char* kWebUser = "_hearsay-web";
inline constexpr const char* kFilesUser = "_hearsay-files";

// What each local account may do, by [api] of the configuration. ACCESS-CONTROL.md has the
// rules as a table. Root and the daemon's own user may do everything.
//
// Names are looked up once, when it is made, and nothing waits for long: what a directory server
// answers later counts from then on. Until then a name means what it meant to `former`.
//
// A rule that cannot be understood closes. A name with an allow list that means nobody may be meant
// for anybody, so everybody is restricted. A table's pattern in another system's syntax denies the
// topics that it would match there.
class LocalRights {
public:
    using Patterns = std::vector<std::string> config::Api::Account::*;

    static constexpr auto kPatience = std::chrono::milliseconds(100);

    LocalRights(const config::Api& api, uid_t own_user, const AccountNames& names,
                const LocalRights* former = nullptr);

    struct Decision {
        bool is_allowed;
        std::string_view why;  // for people
    };
    // The one place that decides. `topic` is a topic, the key of a value, the name of a queue to
    // manage, or a pattern of one of them, which is judged by its own text.
    Decision decide(const Peer& peer, ApiRight right, std::string_view topic) const;
    // nullopt: allowed; else the reason.
    std::optional<std::string_view> denial(const Peer& peer, ApiRight right,
                                           std::string_view topic) const {
        const Decision decision = decide(peer, right, topic);
        return decision.is_allowed ? std::nullopt : std::optional(decision.why);
    }
    // Whether it may do only what its [[api.account]] tables list, and what other lists name it
    // for.
    bool is_restricted(const Peer& peer) const;
    // Asks again for the names of those tables that were nobody's.
    void look_up_missing(const AccountNames& names);
    // The patterns of that list in those tables.
    std::vector<std::string> allow_list(const Peer& peer, Patterns list) const;
    bool is_console(const Peer& peer) const { return peer.uid == web_user_.id(); }
    // Whether it is an account that hearsay's own service for that topic runs as.
    bool is_service(const Peer& peer, std::string_view topic) const;
    // The patterns of [[api.topic]] that overlap `pattern` and are denied.
    std::vector<std::string> hidden_within(const Peer& peer, ApiRight right,
                                           std::string_view pattern) const;
    // What is wrong with entries, in words: "api.runners: there is no user ann on this host".
    std::vector<std::string> problems() const;

private:
    struct Reasons;
    struct Entry {
        std::string name;
        bool is_group;
        Account account;
        std::optional<id_t> former_id;

        std::optional<id_t> id() const { return account.is_answered() ? account.id() : former_id; }
    };
    using List = std::vector<Entry>;
    struct Topic {
        std::string match;
        List read;
        List write;
        bool only_denies = false;  // it stands for what a doubtful pattern may mean
    };
    struct AllowLists {
        List users;
        bool is_for_everybody;
        config::Api::Account table;
    };
    enum class Verdict { silent, named, denied };

    // `word` is a user or a @group.
    static Entry look_up(const std::string& word, const AccountNames& names,
                         const LocalRights* former);
    bool is_privileged(const Peer& peer) const { return peer.uid == 0 || peer.uid == own_user_; }
    // Root has made it the user of the service that this topic or key belongs to.
    bool runs_service(const Peer& peer, std::string_view topic) const;
    // The same for the service that reports under this name, or for any if the name is empty.
    bool runs_component(const Peer& peer, std::string_view name) const;
    bool is_named(const Peer& peer, const List& list) const;
    bool applies_to(const Peer& peer, const AllowLists& lists) const;
    Decision by_list(const Peer& peer, const List& list, const Reasons& reasons) const;
    Decision by_publishers(const Peer& peer) const;
    // Why a restricted account may not do what no table lists for it.
    Decision not_listed(const Peer& peer) const;
    Verdict by_topics(const Peer& peer, List Topic::*list, std::string_view topic) const;
    // `needs_name`: a table for everybody does not count.
    bool is_listed(const Peer& peer, ApiRight right, std::string_view topic,
                   bool needs_name = false) const;
    // By both kinds of table; nullopt: none says anything.
    std::optional<Decision> by_tables(const Peer& peer, ApiRight right, List Topic::*list,
                                      std::string_view topic) const;
    Decision decide_reading(const Peer& peer, ApiRight right, std::string_view topic) const;
    Decision decide_sealed(const Peer& peer, std::string_view topic) const;
    Decision decide_writing(const Peer& peer, ApiRight right, std::string_view topic) const;
    Decision decide_answering(const Peer& peer, std::string_view topic) const;
    Decision decide_running(const Peer& peer, ApiRight right, std::string_view topic) const;
    Decision decide_managing(const Peer& peer, ApiRight right, std::string_view name) const;
    // Calls `visit(key, list)` for each list.
    void for_each_list(const std::function<void(const std::string&, const List&)>& visit) const;

    uid_t own_user_;
    decltype(AccountNames::user_of_unit) user_of_unit_;
    Entry web_user_;
    Entry files_user_;
    List publishers_;
    List administrators_;
    List runners_;
    List keepers_;
    std::vector<Topic> topics_;
    std::vector<AllowLists> accounts_;
};

}  // namespace hearsay::host
