#include "daemon/messaging/hosts/selection.h"

#include <algorithm>

#include "config/text/glob.h"
#include "config/text/hint.h"
#include "config/text/host_pattern.h"
#include "config/text/host_selector.h"
#include "config/text/typed.h"
#include "config/validate.h"
#include "daemon/gossip/types/letter.h"
#include "daemon/messaging/hosts/members.h"

namespace hearsay::host {
namespace {

// Names in one sentence; `unmatched` has them all.
constexpr std::size_t kUnmatchedNamedMax = 64;

std::string unmatched_text(const std::vector<std::string>& words) {
    std::string text;
    for (std::size_t i = 0; i < std::min(words.size(), kUnmatchedNamedMax); ++i)
        text.append(i == 0 ? "" : ", ").append(words[i]);
    if (words.size() > kUnmatchedNamedMax)
        text += " and " + std::to_string(words.size() - kUnmatchedNamedMax) + " more";
    return text;
}

// Such as env=prod*, env!=prod, env==prod, env=~prod or "env = prod".
bool looks_like_expression(std::string_view tag) {
    const std::size_t equals = tag.find('=');
    const std::string_view value = tag.substr(equals + 1);
    return !config::is_valid_tag_key(tag.substr(0, equals)) ||
           value.find_first_of("*?[|,") != value.npos || value.find_first_of(" =~") == 0;
}

Selection refused(ApiError error) {
    Selection selection;
    selection.error = std::move(error);
    return selection;
}

// One selection being made.
class Selector {
public:
    Selector(const KnownHosts& known, KnownHosts::Use use, bool needs_proof)
        : known_(known), use_(use), needs_proof_(needs_proof) {}

    Selection select(const SelectionWords& words) {
        if (auto error = check(words)) return refused(std::move(*error));
        is_everybody_ =
            words.to.empty() || (!needs_proof_ && std::ranges::count(words.to, "*") > 0);
        if (is_everybody_) add_group(all_that([](const Host&) { return true; }));
        is_narrowed_ = !words.where.empty() || !words.except.empty();
        for (const std::string& word : words.to) add(word);
        for (const std::string& word : words.where) apply_condition(word);
        const std::multiset<std::string> exceptions(words.except.begin(), words.except.end());
        for (auto word = exceptions.begin(); word != exceptions.end();
             word = exceptions.upper_bound(*word))
            apply_exception(*word, exceptions.count(*word) > 1);
        if (!words.except.empty()) drop_unknown_hosts();
        if (!unknown_.empty())
            return refused({"no_such_member",
                            "no host and no role is called " + unmatched_text(unknown_) +
                                "; a tag is written KEY=VALUE, and `hearsay members` shows names "
                                "and tags"});
        if (error_) return refused(*error_);
        return finish(words.to.size() == 1 && !is_narrowed_);
    }

private:
    using Host = KnownHosts::Host;
    using Hosts = std::set<const Host*>;  // in the order of KnownHosts::all()

    static std::optional<ApiError> check(const SelectionWords& words) {
        if (words.to.size() + words.where.size() + words.except.size() > SelectionWords::kCountMax)
            return ApiError{"bad_request", "more than 4096 words select hosts: give them a tag"};
        for (const auto* list : {&words.to, &words.where, &words.except})
            for (const std::string& word : *list)
                if (word.empty() || word.size() > gossip::Letter::kWordSizeMax)
                    return ApiError{"no_such_member", "a word of \"to\" has 1 to 255 bytes"};
        return std::nullopt;
    }

    void fail(ApiError error) {
        if (!error_) error_ = std::move(error);
    }

    // A host that only the keeper knows has no tags here, and nothing tells when it is gone for
    // good. It is a recipient only of what is sealed for it.
    template <typename Matches>
    Hosts all_that(Matches matches) const {
        Hosts found;
        for (const Host& host : known_.all())
            if ((needs_proof_ || host.source != Host::Source::listed || host.is_secondhand) &&
                host.is_in() && matches(host))
                found.insert(found.end(), &host);
        return found;
    }

    Hosts with_role(std::string_view role) const {
        return all_that([&](const Host& host) { return std::ranges::count(host.roles, role) > 0; });
    }

    Hosts with_tag(const std::string& word) const {
        const std::size_t equals = word.find('=');
        const config::Tag tag{word.substr(0, equals), word.substr(equals + 1)};
        return all_that(
            [&](const Host& host) { return std::ranges::count(host.member.tags, tag) > 0; });
    }

    Hosts matching_glob(const std::string& glob, bool by_signed_name) const {
        const std::string small = config::small_letters(glob);
        return all_that([&](const Host& host) {
            const std::string& name = by_signed_name ? host.provable_name() : host.member.name;
            return !name.empty() && config::glob_matches(small, config::small_letters(name));
        });
    }

    std::vector<std::string> expanded(const std::string& pattern) {
        auto words = config::expand_ranges(pattern, SelectionWords::kCountMax - expanded_);
        if (!words) {
            fail({"bad_request", pattern + " is not a pattern of hosts: a range is written " +
                                     "web[01-20] or web[1,3-5], and all ranges together name at " +
                                     "most 4096 hosts"});
            return {};
        }
        expanded_ += words->size();
        return std::move(*words);
    }

    struct Matches {
        Hosts hosts;
        // The word itself if it matches no host, or else the gaps in its range.
        std::vector<std::string> unmatched;
    };

    // The hosts that `match` finds for each word that the pattern stands for.
    template <typename Match>
    Matches matching_pattern(const std::string& pattern, Match match) {
        Matches found;
        for (const std::string& word : expanded(pattern)) {
            Hosts more = match(word);
            if (more.empty()) found.unmatched.push_back(word);
            found.hosts.merge(more);
        }
        if (found.hosts.empty()) found.unmatched = {pattern};
        return found;
    }

    // A gap in a range is no mistake, since no host is missed there.
    void note_unmatched(const Matches& matches, const char* mark) {
        for (const std::string& word : matches.unmatched) {
            selection_.unmatched.push_back(mark + word);
            (matches.hosts.empty() ? mistaken_ : tolerated_).push_back(word);
        }
    }

    // ---- "to"

    void add(const std::string& word) {
        if (config::is_host_pattern(word)) return add_pattern(word);
        if (needs_proof_) return add_proved(word);
        if (word.find('=') != std::string::npos) return add_group(word, with_tag(word));
        if (word.starts_with('@') && known_.is_role(word.substr(1)))
            return add_group(word, with_role(word.substr(1)));
        if (const auto id = crypto::node_id_from_text(word); id && use_ == KnownHosts::Use::kept)
            return add_kept_key(*id);
        const auto [host, error] = known_.find(word, use_, selection_.warnings);
        const bool is_role = known_.is_role(word);
        if (host != nullptr && (!is_role || host->source == Host::Source::member)) {
            if (is_role && with_role(word) != Hosts{host})
                return fail({"ambiguous_member",
                             "\"" + word + "\" is both a role and a host; write @" + word +
                                 " for the role, or " + crypto::short_text(host->member.id) +
                                 " for the host"});
            add_host(*host, !host->has_key_prefix(word));
        } else if (is_role) {
            add_group("@" + word, with_role(word));
        } else if (error) {
            fail(*error);
        } else {
            unknown_.push_back(word);
        }
    }

    void add_host(const Host& host, bool is_named) {
        if (host.is_replaced) replaced_.insert(&host);
        chosen_.insert(&host);
        if (is_named && host.is_secondhand) return;
        if (is_named) selection_.named.insert(&host);
        add_word(crypto::to_text(host.member.id));
    }

    // A kept message may be for a host that has yet to join.
    void add_kept_key(const crypto::NodeId& id) {
        const Host* const host = known_.with_key(id);
        host != nullptr ? add_host(*host, false) : add_word(crypto::to_text(id));
    }

    void add_word(std::string word) {
        if (words_seen_.insert(word).second) selection_.words.push_back(std::move(word));
    }

    void add_group(const Hosts& hosts) {
        for (const Host* host : hosts) (host->is_replaced ? replaced_ : chosen_).insert(host);
    }

    void add_group(const std::string& word, const Hosts& hosts) {
        if (hosts.empty()) {
            // Only a plain tag or role travels as a word, for hosts that get it later.
            const bool can_wait = use_ == KnownHosts::Use::kept && !is_narrowed_;
            selection_.unmatched.push_back(word);
            (can_wait ? tolerated_ : mistaken_).push_back(word);
        }
        add_group(hosts);
        add_word(word);
    }

    void add_pattern(const std::string& pattern) {
        const auto match = [&](const std::string& word) {
            if (config::has_wildcard(word) && needs_proof_) warn_of_unsigned(word);
            if (config::has_wildcard(word))
                return needs_proof_ ? matching_glob(word, true)
                                    : owners_of(matching_glob(word, false));
            const auto [host, error] = needs_proof_ ? known_.find_proved(word)
                                                    : known_.find(word, use_, selection_.warnings);
            // A banned host leaves a gap in a range, like one that never was.
            if (error && error->code != "no_such_member") fail(*error);
            return host == nullptr ? Hosts() : Hosts{host};
        };
        const Matches matches = matching_pattern(pattern, match);
        note_unmatched(matches, "");
        for (const Host* host : matches.hosts) {
            if (host->is_replaced)
                replaced_.insert(host);
            else
                add_host(*host, true);
        }
    }

    // Without the hosts that use another's confirmed name.
    Hosts owners_of(Hosts hosts) {
        if (is_everybody_) return hosts;
        const Host* namesake = nullptr;
        std::erase_if(hosts, [&](const Host* host) {
            if (host->name_owner == nullptr) return false;
            // A forgotten owner would not be missed, and the rest would look like success.
            if (!host->member.is_gone() && host->name_owner->source == Host::Source::listed)
                fail(name_is_anothers(host->member.name, *host->name_owner, *host));
            else if (!host->member.is_gone())
                selection_.warnings.push_back(host->label +
                                              " is left out, as its name is confirmed for another "
                                              "key. To move the name, on a keeper: " +
                                              config::hint::sudo() + "hearsay network accept " +
                                              crypto::short_text(host->member.id));
            if (!host->member.is_gone()) namesake = host;
            return !host->is_replaced;
        });
        // A message that is not kept would reach nobody.
        if (namesake != nullptr && use_ == KnownHosts::Use::brief &&
            std::ranges::all_of(hosts, [](const Host* host) { return host->member.is_gone(); }))
            fail(name_is_anothers(namesake->member.name, *namesake->name_owner, *namesake));
        return hosts;
    }

    void warn_of_unsigned(const std::string& glob) {
        const Hosts proved = matching_glob(glob, true);
        std::vector<std::string> labels;
        for (const Host* host : matching_glob(glob, false))
            if (!proved.contains(host) && !host->is_replaced) labels.push_back(host->label);
        if (!labels.empty())
            selection_.warnings.push_back(glob + " leaves out " + unmatched_text(labels) +
                                          ": sealing needs a confirmed name. On a keeper: " +
                                          config::hint::sudo() + "hearsay network accept HOST");
    }

    void add_proved(const std::string& word) {
        if (word.find('=') != std::string::npos)
            return fail({"bad_recipient", "any host can give itself the tag " + word +
                                              "; seal for a @ROLE, a key or a host's name"});
        if (word.starts_with('@')) {
            // With former keys: a namesake, which replaces one, proves nothing.
            Hosts hosts = with_role(word.substr(1));
            if (hosts.empty())
                fail({"bad_recipient", "no admitted host has the role " + word.substr(1)});
            return chosen_.merge(hosts);
        }
        if (known_.is_role(word))
            return fail({"bad_recipient", word + " is a role: write @" + word +
                                              ", or the key of a host that has this name"});
        const auto [host, error] = known_.find_proved(word);
        host != nullptr ? add_host(*host, false) : fail(error.value_or(no_such_member()));
    }

    // ---- "where" and "except"

    Hosts called(const std::string& word) const {
        const auto hosts = known_.matching(word);
        return {hosts.begin(), hosts.end()};
    }

    // Every host that the word could mean, so that an exception never misses a namesake.
    Matches matching_filter(const std::string& word) {
        if (config::is_host_pattern(word))
            return matching_pattern(word, [&](const std::string& one) {
                return config::has_wildcard(one) ? matching_glob(one, false) : called(one);
            });
        const bool is_tag = word.find('=') != std::string::npos;
        Hosts found =
            is_tag ? with_tag(word) : with_role(word.substr(word.starts_with('@') ? 1 : 0));
        if (!is_tag) found.merge(called(word));
        if (!found.empty()) return {std::move(found), {}};
        // Not even --except-exactly takes such a word, whose sender expects it to spare hosts.
        if (is_tag && looks_like_expression(word))
            fail({"bad_request", "no host has the tag " + word +
                                     "; a tag is compared exactly: key=VALUE, with the key in "
                                     "lower case, and without patterns or other operators"});
        return {{}, {word}};
    }

    bool is_unknown_name(const std::string& word) const {
        return !config::is_host_pattern(word) && word.find('=') == word.npos &&
               !known_.is_role(word.substr(word.starts_with('@') ? 1 : 0));
    }

    void apply_condition(const std::string& word) {
        const Matches matches = matching_filter(word);
        if (matches.hosts.empty() && is_unknown_name(word)) unknown_.push_back(word);
        note_unmatched(matches, "&");
        for (Hosts* hosts : {&chosen_, &replaced_, &selection_.named})
            std::erase_if(*hosts, [&](const Host* host) { return !matches.hosts.contains(host); });
    }

    // A gap counts too: web[1-10] would spare web10, and not web01 to web09.
    void apply_exception(const std::string& word, bool is_exact) {
        const Matches matches = matching_filter(word);
        for (const std::string& part : matches.unmatched)
            selection_.unmatched.push_back("!" + part);
        if (!is_exact && matches.hosts.empty() && is_unknown_name(word))
            unknown_.push_back(word);
        else if (!is_exact && !matches.unmatched.empty())
            fail({"no_such_member",
                  "no host matches the exception " + unmatched_text(matches.unmatched) +
                      ", so nothing was done; `hearsay members` shows names and tags. If it is "
                      "meant all the same, write --except-exactly '" +
                      word + "', or in a program give the exception twice"});
        for (Hosts* hosts : {&chosen_, &replaced_, &selection_.named})
            for (const Host* host : matches.hosts) hosts->erase(host);
    }

    // Of a host that has only been seen to leave, nobody can say that an exception misses it.
    void drop_unknown_hosts() {
        std::vector<std::string> keys;
        std::erase_if(chosen_, [&](const Host* host) {
            if (host->member.name.empty()) keys.push_back(crypto::short_text(host->member.id));
            return host->member.name.empty();
        });
        if (!keys.empty())
            selection_.warnings.push_back(
                "skipped, because their names and tags are not known here: " +
                unmatched_text(keys));
    }

    // The years gather more offline hosts than a run or a letter holds, and those must not keep the
    // living from being reached. Room stays for hosts that join during a run.
    void drop_longest_offline() {
        constexpr std::size_t kKept = SelectionWords::kCountMax - 1024;
        if (chosen_.size() <= SelectionWords::kCountMax) return;
        std::vector<const Host*> offline;
        std::ranges::copy_if(chosen_, std::back_inserter(offline),
                             [](const Host* host) { return host->member.is_gone(); });
        std::ranges::stable_sort(offline, {}, &Host::last_day);
        offline.resize(std::min(offline.size(), chosen_.size() - kKept));
        for (const Host* host : offline) {
            chosen_.erase(host);
            selection_.named.erase(host);
        }
        if (!offline.empty())
            selection_.warnings.push_back("more than 4096 hosts match, so the " +
                                          std::to_string(offline.size()) +
                                          " that have been offline longest are left out");
    }

    // ---- the result

    void tell_of_unmatched(bool is_only_word) {
        if (!mistaken_.empty())
            selection_.mistake = "no host matches " + unmatched_text(mistaken_) +
                                 "; `hearsay members` shows names and tags";
        // If the only word matches nobody, the empty result says so.
        if (!tolerated_.empty() && !(is_only_word && chosen_.empty()))
            selection_.warnings.push_back("no host matches " + unmatched_text(tolerated_));
    }

    // Of offline hosts whose name has gone to another key.
    void warn_of_namesakes() {
        for (const Host* host : chosen_) {
            if (!host->member.is_gone() || host->is_replaced || host->member.name.empty()) continue;
            for (const Host* other : known_.namesakes_of(*host))
                if (other->is_in() && !other->member.is_gone())
                    selection_.warnings.push_back(
                        host->label +
                        " is offline, and another key has its name. If the host was " +
                        "reinstalled, on a keeper: " + config::hint::sudo() +
                        "hearsay network accept " + crypto::short_text(other->member.id) +
                        "; if it is gone for good: " + config::hint::sudo() + "hearsay forget " +
                        crypto::short_text(host->member.id));
        }
        std::vector<std::string> names;
        for (const Host* host : replaced_)
            if (std::ranges::none_of(known_.namesakes_of(*host),
                                     [&](const Host* other) { return chosen_.contains(other); }) &&
                !chosen_.contains(host))
                names.push_back(host->member.name);
        if (!names.empty())
            selection_.warnings.push_back("reinstalled, and no longer selected: " +
                                          unmatched_text(names));
    }

    Selection finish(bool is_only_word) {
        using enum KnownHosts::Use;
        if (use_ == live || use_ == brief || use_ == kept) drop_longest_offline();
        selection_.hosts.assign(chosen_.begin(), chosen_.end());
        selection_.replaced.assign(replaced_.begin(), replaced_.end());
        selection_.is_everybody = is_everybody_ && !is_narrowed_;
        if (is_everybody_ || is_narrowed_) selection_.words.clear();
        // Recipients know only unions, so anything narrower travels as keys.
        if (is_narrowed_)
            for (const Host* host : chosen_)
                if (!host->is_secondhand)
                    selection_.words.push_back(crypto::to_text(host->member.id));
        tell_of_unmatched(is_only_word);
        warn_of_namesakes();
        return std::move(selection_);
    }

    const KnownHosts& known_;
    KnownHosts::Use use_;
    bool needs_proof_;
    bool is_everybody_ = false;
    bool is_narrowed_ = false;
    Selection selection_;
    Hosts chosen_;
    Hosts replaced_;
    std::set<std::string> words_seen_;
    std::vector<std::string> unknown_;    // names and roles that do not exist
    std::vector<std::string> mistaken_;   // other words that match no host
    std::vector<std::string> tolerated_;  // gaps in ranges, and what a durable message waits for
    std::size_t expanded_ = 0;
    std::optional<ApiError> error_;
};

}  // namespace

Selection list_hosts(const KnownHosts& known, KnownHosts::Use use, const SelectionWords& words) {
    return Selector(known, use, false).select(words);
}

Selection select_hosts(const KnownHosts& known, KnownHosts::Use use, const SelectionWords& words) {
    Selection selection = list_hosts(known, use, words);
    if (!selection.mistake.empty()) return refused({"no_such_member", selection.mistake});
    return selection;
}

Selection select_proved_hosts(const KnownHosts& known, const SelectionWords& words) {
    return Selector(known, KnownHosts::Use::grant, true).select(words);
}

ApiError nobody_selected() {
    return {"no_such_member", "no host is selected: none meets all conditions"};
}

}  // namespace hearsay::host
