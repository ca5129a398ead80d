#include "cli/network_difference.h"

#include <algorithm>

#include "api/names.h"
#include "cli/backup/queue_settings.h"
#include "cli/shared/sending.h"
#include "config/queue_options.h"
#include "config/text/acl.h"
#include "config/text/glob.h"
#include "config/text/hint.h"
#include "config/text/pattern_doubt.h"
#include "config/text/suggest.h"
#include "config/text/typed.h"

namespace hearsay::client {
namespace {

using Plan = config::NetworkPlan;

// The daemon's limits, so that a file beyond them changes nothing. The last is approximate.
constexpr std::size_t kHostRolesMax = 8, kNetworkAclsMax = 256, kNetworkQueuesMax = 72,
                      kQueuePatternBytesMax = 400;

api::Texts roles_without(const api::Texts& roles, const api::Texts& others) {
    api::Texts rest;
    std::ranges::set_difference(roles, others, std::back_inserter(rest));
    return rest;
}

api::Texts patterns_outside(api::Texts patterns, const api::Texts& others) {
    std::erase_if(patterns, [&](const std::string& pattern) {
        return std::ranges::any_of(
            others, [&](const std::string& other) { return config::glob_covers(other, pattern); });
    });
    return patterns;
}

std::string host_target(const std::string& name, const std::string& key) {
    constexpr std::size_t kShownKeySize = 16;
    return "host " + (name.empty() ? "" : name + "#") + key.substr(0, kShownKeySize);
}

std::string acl_target(const std::string& subject) {
    if (const auto limit = config::role_limit_in(subject))
        return "topic " + std::string(limit->pattern) + " of the restricted role " +
               std::string(limit->role);
    const auto answered = config::answered_pattern_in(subject);
    return answered ? "ACL on answering " + std::string(*answered) : "ACL " + subject;
}

// Returns the pattern as a person writes it, without the prefix of a restriction or of `answer`.
std::string written_pattern(const std::string& subject) {
    if (const auto limit = config::role_limit_in(subject)) return std::string(limit->pattern);
    return std::string(config::answered_pattern_in(subject).value_or(subject));
}

bool topics_overlap(const api::Texts& patterns, const api::Texts& others) {
    return std::ranges::find_first_of(patterns, others, config::globs_overlap) != patterns.end();
}

bool is_restricted(const AclRoles& acls, std::string_view role) {
    const std::string prefix = config::acl_subject({role, ""});
    const auto first = acls.lower_bound(prefix);
    return first != acls.end() && first->first.starts_with(prefix);
}

bool is_celery_queue(const api::Queue& queue) {
    return std::ranges::any_of(queue.topics, [&](const std::string& pattern) {
        return config::kombu_prefix(queue.name, pattern).has_value();
    });
}

class NetworkComparison {
public:
    NetworkComparison(const CurrentNetwork& current, const Plan& plan, const std::string& file,
                      bool prunes)
        : current_(current), plan_(plan), file_(file), prunes_(prunes) {
        for (const api::ListedHost& host : current.rules.hosts) {
            listed_[host.id] = &host;
            if (host.standing == api::Standing::in) roles_after_[host.id] = host.roles;
        }
    }

    NetworkDifference run() {
        compare_acls();  // first, since the hosts' risks depend on the new ACLs
        for (const Plan::Host& ban : plan_.bans) compare_ban(ban);
        for (const Plan::Host& host : plan_.hosts)
            if (const std::string key = key_of(host); !key.empty()) compare_host(key, host);
        for (const api::ListedHost& host : current_.rules.hosts) {
            const bool has_grants = host.standing == api::Standing::in && !host.has_invited_roles;
            if (!lines_.contains(host.id) && (has_grants || host.standing == api::Standing::out))
                compare_host(host.id, {});
        }
        check_acls();
        if (plan_.has_queues) compare_queues();
        std::ranges::stable_sort(result_.problems, {}, &config::Problem::line);
        return std::move(result_);
    }

private:
    using Change = NetworkDifference::Change;

    void refuse(unsigned line, std::string what) {
        result_.problems.push_back({file_, line, 1, "", std::move(what)});
    }

    // For what the file lacks. Returns whether the change is to be made.
    bool prune(Change change) {
        (prunes_ ? result_.changes : result_.extras).push_back(std::move(change));
        return prunes_;
    }

    // ---- hosts ----------------------------------------------------------------------------------

    template <typename Is>
    std::vector<const api::ListedHost*> hosts_that(Is is) const {
        std::vector<const api::ListedHost*> hosts;
        for (const api::ListedHost& host : current_.rules.hosts)
            if (is(host)) hosts.push_back(&host);
        return hosts;
    }

    std::vector<const api::ListedHost*> owners_of(const std::string& name) const {
        return hosts_that([wanted = config::small_letters(name)](const api::ListedHost& host) {
            return host.is_confirmed && config::small_letters(host.listed_name) == wanted;
        });
    }

    std::vector<const api::ListedHost*> hosts_called(const std::string& name) const {
        return hosts_that([wanted = config::small_letters(name)](const api::ListedHost& host) {
            return config::small_letters(host.name) == wanted ||
                   config::small_letters(host.listed_name) == wanted;
        });
    }

    bool claim(const std::string& key, unsigned line) {
        const auto [other, is_new] = lines_.emplace(key, line);
        if (!is_new) refuse(line, "line " + std::to_string(other->second) + " has the same host");
        return is_new;
    }

    // Any host can call itself anything, so only a confirmed name counts. Empty: the host waits.
    std::string key_of(const Plan::Host& host) {
        roles_promised_.insert(host.roles.begin(), host.roles.end());
        if (!host.key.empty()) return claim(host.key, host.line) ? host.key : "";
        const auto owners = owners_of(host.name);
        if (owners.size() == 1) return claim(owners[0]->id, host.line) ? owners[0]->id : "";
        if (owners.size() > 1) refuse(host.line, "several hosts have this name; give the key");
        auto called = hosts_called(host.name);
        std::erase_if(called, [](const auto* one) { return one->standing == api::Standing::out; });
        result_.waiting.push_back(
            called.empty()
                ? host.name + " has not joined, or has another name"
                : host.name + " is not a confirmed name. If `hearsay key show` prints " +
                      called[0]->id + " there, add that as `key`, or run `" + config::hint::sudo() +
                      "hearsay network accept " + called[0]->short_id + "`");
        return "";
    }

    void compare_ban(const Plan::Host& ban) {
        std::string key = ban.key;
        if (key.empty()) {
            const auto called = hosts_called(ban.name);
            if (called.size() != 1)
                return refuse(ban.line, std::to_string(called.size()) + " hosts are called " +
                                            ban.name + "; give the key of the one to ban");
            key = called[0]->id;
        }
        const auto known = listed_.find(key);
        const bool is_known = known != listed_.end();
        if (!claim(key, ban.line) || (is_known && known->second->standing == api::Standing::out))
            return;
        if (key == current_.self)
            return refuse(ban.line, "this would ban the host that applies it");
        if (!is_known && !ban.name.empty() && !hosts_called(ban.name).empty())
            return refuse(ban.line, "no known host has this key, and " + ban.name +
                                        " has another one; correct the key, or remove the name");
        roles_after_.erase(key);
        result_.changes.push_back({"ban", host_target(is_known ? known->second->name : "", key),
                                   "existing tokens admit no more hosts",
                                   is_known ? "" : "no known host has this key"});
        result_.access.push_back({ban.line, {{"member", key}, {"banned", true}}});
    }

    // `wanted` is empty for a host that the file lacks.
    void compare_host(const std::string& key, const Plan::Host& wanted) {
        const auto known = listed_.find(key);
        const api::ListedHost host = known == listed_.end() ? api::ListedHost{} : *known->second;
        const std::string target = host_target(wanted.name.empty() ? host.name : wanted.name, key);
        const bool is_in = host.standing == api::Standing::in;
        if (host.standing == api::Standing::out) {
            if (!prune({"unban", target, "", "it lifts a ban"})) return;
        } else if (!is_in) {
            result_.changes.push_back({"admit", target, ""});
        }
        const bool is_named = !wanted.key.empty() && !wanted.name.empty() &&
                              (!host.is_confirmed || host.listed_name != wanted.name);
        if (is_named) confirm_name(key, wanted.name, target);
        const api::Texts roles = compare_roles(host, wanted, target);
        roles_after_[key] = roles;
        if (!wanted.roles.empty() && !current_.self.empty() && !current_.members.contains(key))
            result_.waiting.push_back(target + " has not joined, or has long been offline");
        if (is_in && !is_named && roles == host.roles) return;
        Json request{{"member", key}, {"roles", roles}};
        if (!is_in || is_named) request["name"] = wanted.name;
        result_.access.push_back({wanted.line, std::move(request)});
    }

    void confirm_name(const std::string& key, const std::string& name, const std::string& target) {
        Change change{"name", target, ""};
        for (const api::ListedHost* const owner : owners_of(name)) {
            if (owner->id == key) continue;
            change.detail = "the name was that of " + owner->short_id;
            if (owner->is_online) change.risk = "it takes the name from a host that is online";
        }
        result_.changes.push_back(std::move(change));
    }

    // Returns the roles that the host is to have.
    api::Texts compare_roles(const api::ListedHost& host, const Plan::Host& wanted,
                             const std::string& target) {
        if (const api::Texts granted = roles_without(wanted.roles, host.roles); !granted.empty())
            result_.changes.push_back({"grant", target, all_of(granted)});
        const api::Texts extra = roles_without(host.roles, wanted.roles);
        if (extra.empty()) return wanted.roles;
        const auto restricts = [&](const auto& role) { return is_restricted(acls_after_, role); };
        Change revocation{"revoke", target, all_of(extra)};
        if (host.id == current_.self) revocation.risk = "it takes roles from this host";
        if (std::ranges::any_of(extra, restricts) && std::ranges::none_of(wanted.roles, restricts))
            revocation.risk = "it opens all topics to a restricted host";
        if (prune(std::move(revocation))) return wanted.roles;
        api::Texts roles;
        std::ranges::set_union(host.roles, wanted.roles, std::back_inserter(roles));
        if (roles.size() > kHostRolesMax && roles != host.roles)
            refuse(wanted.line, "this host would have more than 8 roles; --prune revokes others");
        return roles;
    }

    // ---- ACLs -----------------------------------------------------------------------------------

    void compare_acls() {
        AclRoles extra = acls_before_;
        for (const Plan::Acl& acl : plan_.acls) {
            const auto known = extra.extract(acl.subject);
            if (known && known.mapped() == acl.roles) continue;
            const auto limit = config::role_limit_in(acl.subject);
            const std::string doubt = config::pattern_warning(written_pattern(acl.subject));
            if (!doubt.empty())
                refuse(acl.line, "the ACL would not cover the topics that it seems to: " + doubt);
            acls_after_[acl.subject] = acl.roles;
            if (!known && acls_after_.size() > kNetworkAclsMax)
                refuse(acl.line, "a network has at most 256 ACLs, counting those to be pruned");
            if (known) replaced_[result_.changes.size()] = &acl;
            result_.changes.push_back({"set", acl_target(acl.subject),
                                       (limit ? "" : all_of(acl.roles)) +
                                           (known ? " (was " + all_of(known.mapped()) + ")" : "")});
            result_.access.push_back({acl.line, {{"topic", acl.subject}, {"roles", acl.roles}}});
        }
        AclRoles pruned = acls_after_;
        for (const auto& [subject, roles] : extra) pruned.erase(subject);
        for (const auto& [subject, roles] : extra) {
            const auto limit = config::role_limit_in(subject);
            const bool opens = !limit || !is_restricted(pruned, limit->role);
            if (!prune({"remove", acl_target(subject), limit ? "" : all_of(roles),
                        opens ? "it opens topics" : ""}))
                continue;
            acls_after_.erase(subject);
            result_.access.push_back({0, {{"topic", subject}, {"roles", Json::array()}}});
        }
    }

    bool allowed_self(std::string_view topic) const {
        const auto self = listed_.find(current_.self);
        return self == listed_.end() ||
               config::acls_allow(acls_before_, self->second->roles, topic);
    }

    bool will_allow_self(std::string_view topic) const {
        const auto self = roles_after_.find(current_.self);
        return self == roles_after_.end() || config::acls_allow(acls_after_, self->second, topic);
    }

    // Finds the slips that only the new roles and the new ACLs together show.
    void check_acls() {
        std::set<std::string> held;
        for (const auto& [key, roles] : roles_after_) held.insert(roles.begin(), roles.end());
        for (const auto& [index, acl] : replaced_)
            if (std::ranges::find_first_of(acl->roles, held) == acl->roles.end())
                result_.changes[index].risk = "no admitted host has one of these roles";
        held.merge(roles_promised_);
        for (const api::Invitation& open : current_.rules.invitations)
            held.insert(open.roles.begin(), open.roles.end());
        for (const Plan::Acl& acl : plan_.acls)
            for (const std::string& role : acl.roles)
                if (!held.contains(role))
                    result_.warnings.push_back(
                        config::to_text({file_, acl.line, 1, "", unknown_role_text(role, held)}));
        if (allowed_self(api::kRunTopic) && !will_allow_self(api::kRunTopic))
            result_.changes.push_back(
                {"bar", "this host", "from hearsay/run", "this host could no longer run commands"});
    }

    // ---- queues ---------------------------------------------------------------------------------

    void compare_queues() {
        std::map<std::string, const api::Queue*> extra;
        for (const api::Queue& queue : current_.queues) extra[queue.name] = &queue;
        std::vector<const Plan::Queue*> missing;
        for (const Plan::Queue& wanted : plan_.queues) {
            if (const auto known = extra.extract(wanted.name))
                compare_queue(*known.mapped(), wanted);
            else
                missing.push_back(&wanted);
        }
        std::size_t count = current_.queues.size();
        std::vector<const api::Queue*> staying;  // although the file lacks them
        // Programs create temporary queues and those of Celery as they need them.
        for (const auto& [name, queue] : extra)
            if (queue->expires == Duration{} && !is_celery_queue(*queue) && prune_queue(*queue))
                --count;
            else
                staying.push_back(queue);
        for (const Plan::Queue* const wanted : missing) {
            if (++count > kNetworkQueuesMax)
                refuse(wanted->line, "a network has at most 72 queues");
            check_patterns(wanted->topics, wanted->topics, wanted->line);
            Change creation{"create", "queue " + wanted->name,
                            all_of(wanted->topics) +
                                config::options_for(api::changes_between({}, wanted->settings))};
            for (const api::Queue* const other : staying)
                if (topics_overlap(wanted->topics, other->topics))
                    creation.risk = "the queue " + other->name + " would get the same jobs";
            result_.changes.push_back(std::move(creation));
            add_queue_step(wanted->name, wanted->line,
                           [wanted](Visit& visit) { create_saved_queue(visit, *wanted); });
        }
    }

    void check_patterns(const api::Texts& added, const api::Texts& all, unsigned line) {
        for (const std::string& pattern : added) {
            if (std::string doubt = config::pattern_warning(pattern); !doubt.empty())
                refuse(line, std::move(doubt));
            if (config::glob_covers(api::kOwnTopics, pattern))
                refuse(line, "the topics under hearsay/ are never jobs of a queue");
        }
        constexpr std::size_t kOverhead = 17;  // of a pattern in the queue's record
        std::size_t bytes = 0;
        for (const std::string& pattern : all) bytes += pattern.size() + kOverhead;
        if (!added.empty() && bytes > kQueuePatternBytesMax)
            refuse(line, "the patterns of a queue take about 400 bytes at most: use a wildcard");
    }

    void add_queue_step(const std::string& name, unsigned line, std::function<void(Visit&)> run,
                        bool is_deletion = false) {
        const std::string subject = std::string(api::kQueuePrefix) + name;
        const bool is_allowed_after = will_allow_self(subject);
        const bool exists = std::ranges::count(current_.queues, name, &api::Queue::name) > 0;
        const bool is_early = exists && allowed_self(subject) && (is_deletion || !is_allowed_after);
        if (!is_early && !is_allowed_after)
            refuse(line,
                   "this host needs a role of the ACLs on " + subject + " to change that queue");
        (is_early ? result_.queues_before : result_.queues_after).push_back({name, std::move(run)});
    }

    void compare_queue(const api::Queue& queue, const Plan::Queue& wanted) {
        const std::string target = "queue " + queue.name;
        const auto ask = [&](const char* op, const Json& request) {
            add_queue_step(queue.name, wanted.line,
                           [op, request](Visit& visit) { visit.ask(op, request); });
        };
        const auto is_made = [&](const char* key, Change change) {
            if (!wanted.given.contains(key)) return prune(std::move(change));
            result_.changes.push_back(std::move(change));
            return true;
        };
        api::QueueChanges changes = api::changes_between(queue, wanted.settings);
        for (const api::QueueSetting& setting : api::kQueueSettings) {
            if (!changes.contains(setting.name)) continue;
            const std::uint64_t value = changes.at(setting.name), was = setting.get(queue);
            const bool is_final = setting.version == nullptr;
            if (is_final && value < was)
                refuse(wanted.line, "this queue is " + std::string(setting.name) +
                                        ", which cannot be undone; write that into its table");
            if (!is_made(setting.name,
                         {"set", target,
                          setting.name + (" = " + config::format_setting(setting, value)) +
                              " (was " + config::format_setting(setting, was) + ")",
                          is_final ? "it cannot be undone" : ""}))
                changes.erase(setting.name);
        }
        Json request = queue_request(queue.name, changes);
        compare_topics(queue, wanted, request);
        if (request.size() > 1) ask("queue.set", request);
        const char* const risk =
            wanted.given.contains("paused") ? "" : "the file does not say `paused = false`";
        if (queue.is_paused != wanted.is_paused &&
            is_made("paused", {wanted.is_paused ? "pause" : "resume", target, "", risk}))
            ask(wanted.is_paused ? "queue.pause" : "queue.resume", {{"queue", queue.name}});
    }

    // A queue does not store a pattern that another one covers.
    void compare_topics(const api::Queue& queue, const Plan::Queue& wanted, Json& request) {
        const std::string target = "queue " + queue.name;
        const api::Texts added = patterns_outside(wanted.topics, queue.topics);
        const api::Texts extra = patterns_outside(queue.topics, wanted.topics);
        if (!added.empty()) result_.changes.push_back({"bind", target, all_of(added)});
        const bool drops =
            !extra.empty() && !is_celery_queue(queue) &&
            prune({"unbind", target, all_of(extra), "messages there would no longer become jobs"});
        api::Texts topics = drops ? api::Texts() : extra;
        topics.insert(topics.end(), wanted.topics.begin(), wanted.topics.end());
        check_patterns(added, topics, wanted.line);
        if (drops || !added.empty()) request["topics"] = topics;
        if (drops) request["force"] = true;
    }

    // The counts are up to two seconds old, so without "force" the daemon looks for jobs again.
    bool prune_queue(const api::Queue& queue) {
        const bool may_have_jobs =
            !queue.counts || queue.counts->jobs() > 0 || queue.only_here > 0 ||
            std::ranges::count(queue.holders, "offline", &api::QueueHolder::state) > 0;
        Change deletion{"delete", "queue " + queue.name, ""};
        // `enqueue` fails without its queue, but `publish` does not.
        const api::Texts published =
            patterns_outside(queue.topics, {std::string(api::kJobTopicPrefix) + "*"});
        if (!published.empty())
            deletion.risk = "messages on " + all_of(published) + " would no longer become jobs";
        if (may_have_jobs) deletion.risk = "it may have jobs";
        if (!prune(std::move(deletion))) return false;
        if (queue.workers > 0)
            refuse(0, "lacks the queue " + queue.name + ", which has workers; stop them first");
        const Json request{{"queue", queue.name}, {"force", may_have_jobs}};
        add_queue_step(
            queue.name, 0, [request](Visit& visit) { visit.ask("queue.delete", request); }, true);
        return true;
    }

    const CurrentNetwork& current_;
    const Plan& plan_;
    const std::string& file_;
    bool prunes_;
    std::map<std::string, const api::ListedHost*> listed_;  // by key
    std::map<std::string, unsigned> lines_;                 // of the file's hosts, by key
    std::map<std::string, api::Texts> roles_after_;         // of the admitted hosts, by key
    std::set<std::string> roles_promised_;                  // also to hosts that wait
    const AclRoles acls_before_ = acls_of(current_.rules);
    AclRoles acls_after_ = acls_before_;
    std::map<std::size_t, const Plan::Acl*> replaced_;  // by the index of its change
    NetworkDifference result_;
};

}  // namespace

NetworkDifference difference_between(const CurrentNetwork& current, const config::NetworkPlan& plan,
                                     const std::string& file, bool prunes) {
    return NetworkComparison(current, plan, file, prunes).run();
}

AclRoles acls_of(const api::Rules& rules) {
    AclRoles acls;
    for (const api::TopicRule& rule : rules.topics) acls[rule.topic] = rule.roles;
    return acls;
}

std::set<std::string> roles_given_in(const api::Rules& rules) {
    std::set<std::string> roles;
    for (const api::ListedHost& host : rules.hosts)
        if (host.standing == api::Standing::in) roles.insert(host.roles.begin(), host.roles.end());
    for (const api::Invitation& open : rules.invitations)
        roles.insert(open.roles.begin(), open.roles.end());
    return roles;
}

std::string unknown_role_text(const std::string& role, const std::set<std::string>& given) {
    const std::vector<std::string_view> known(given.begin(), given.end());
    return "no host has the role " + role + config::did_you_mean(role, known);
}

}  // namespace hearsay::client
