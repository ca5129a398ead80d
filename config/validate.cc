#include "config/validate.h"

#include <algorithm>

#include "config/allow_lists.h"
#include "config/keys.h"
#include "config/text/duration.h"
#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "config/text/pattern_doubt.h"
#include "config/text/problem.h"
#include "config/text/range.h"
#include "config/topic_tables.h"
#include "crypto/ids.h"

namespace hearsay::config {
namespace {

constexpr std::string_view kLower = "abcdefghijklmnopqrstuvwxyz0123456789._-";
constexpr std::string_view kAnyCase =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

constexpr std::size_t kNodeNameSizeMax = 63;  // a label of DNS
constexpr std::size_t kPatternSizeMax = 255;  // as of a topic
constexpr std::size_t kTagKeySizeMax = 32;
constexpr std::size_t kTagValueSizeMax = 128;
constexpr std::size_t kNameSizeMax = 32;       // of users and groups (useradd(8)), and of codecs
constexpr std::size_t kInterfaceSizeMax = 15;  // IFNAMSIZ less the final zero

bool is_name(std::string_view text, std::string_view characters, std::size_t size_max) {
    return !text.empty() && text.size() <= size_max &&
           text.find_first_not_of(characters) == text.npos;
}

bool has_control_character(std::string_view text) {
    return std::ranges::any_of(
        text, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; });
}

bool is_account(std::string_view text) {
    return is_name(text, kAnyCase, kNameSizeMax) && !text.starts_with('-');
}

// What is wrong with one entry of a list; empty: nothing.
using CheckName = std::string (*)(std::string_view name);

std::string check_listen_address(std::string_view text) {
    const auto address = parse_address(text);
    if (!address && parse_endpoint(text, 0))
        return in_quotes(text) + " has brackets or a port; set the port in listen.port";
    if (!address)
        return in_quotes(text) + " " + std::string(to_text(address.error())) +
               "; examples: \"::\", \"192.0.2.1\", \"2001:db8::1\", \"fe80::1%3\"";
    const bool is_any_ipv4 = *address == Endpoint::ipv4(0, 0, 0, 0, 0);
    const bool is_any = is_any_ipv4 || *address == Endpoint{};
    if (!is_any && !address->with_port(1).is_dialable())
        return in_quotes(text) + " is not a unicast address";
    if (address->is_link_local() && address->scope == 0)
        return in_quotes(text) + " is link-local; add its interface index, as in " +
               in_quotes(std::string(text) + "%3");
    return {};
}

std::string check_interface(std::string_view name) {
    const bool is_valid = !name.empty() && name.size() <= kInterfaceSizeMax &&
                          name.find_first_of("/: \t") == name.npos && !has_control_character(name);
    return is_valid ? "" : in_quotes(name) + " is not an interface name such as \"eth0\"";
}

std::string check_codec(std::string_view name) {
    return is_name(name, kLower, kNameSizeMax)
               ? ""
               : in_quotes(name) + " is not a codec name; use 1 to 32 of a-z 0-9 . _ -";
}

std::string path_problem(std::string_view text) {
    if (!text.starts_with('/'))
        return in_quotes(text) + " is not an absolute path; it must begin with \"/\"";
    return has_control_character(text) ? in_quotes(text) + " must not contain control characters"
                                       : "";
}

// SSSD calls the accounts of a directory NAME@DOMAIN, after `realm join` by default.
bool is_qualified_account(std::string_view text) {
    constexpr std::size_t kDomainSizeMax = 253;
    const std::size_t at = text.find('@');
    return is_account(text.substr(0, at)) &&
           (at == text.npos || is_name(text.substr(at + 1), kAnyCase, kDomainSizeMax));
}

std::string check_account(std::string_view name) {
    const bool is_group = name.starts_with('@');
    return is_qualified_account(is_group ? name.substr(1) : name)
               ? ""
               : in_quotes(name) +
                     " is neither a user such as \"alice\" nor a group such as \"@wheel\"";
}

std::string check_account_or_all(std::string_view name) {
    return name == kEverybody ? "" : check_account(name);
}

std::string check_sender(std::string_view word) {
    return word == "*" || is_name(word.substr(word.starts_with('@') ? 1 : 0), kLower, 52)
               ? ""
               : in_quotes(word) + " is neither a role nor a key; \"ops\" and \"*\" are allowed";
}

std::string check_pattern(std::string_view pattern) {
    if (!pattern.empty() && pattern.size() <= kPatternSizeMax && !has_control_character(pattern))
        return "";
    return in_quotes(pattern) + " is not a topic pattern; 1 to 255 bytes without control " +
           "characters, such as \"alarm/*\"";
}

// Any text is a topic, so these are legal. But a leaf with them would receive nothing.
std::string pattern_doubt(std::string_view pattern,
                          const char* several = R"(several are written ["a", "b"])") {
    switch (doubt_about_pattern(pattern)) {
        case PatternDoubt::comma:
            return std::string(" is one pattern with a comma in it; ") + several;
        case PatternDoubt::outer_space:
            return " begins or ends with a space, which a topic must then have too";
        case PatternDoubt::foreign_wildcard:
            return " is matched literally; the wildcards are * and ?";
        case PatternDoubt::none:
            break;
    }
    return "";
}

// Collects violations, a method for each section that has rules of its own.
class Check {
public:
    explicit Check(const Config& config) : config_(config) {}

    std::vector<Violation> run() {
        bounds();
        node();
        listen();
        discovery();
        link();
        names("wire.codecs", config_.wire.codecs, check_codec);
        names("wire.plugins", config_.wire.plugins, path_problem);
        api();
        flood();
        files();
        return violations_;
    }

private:
    void add(std::string key, std::string what, std::string element = "",
             std::string related = "") {
        violations_.push_back(
            {std::move(key), std::move(element), std::move(related), std::move(what)});
    }

    void bounds() {
        for (const Key& key : keys()) {
            const Field field = key.field(config_);
            const auto amount =
                std::visit([](const auto* value) { return amount_of(*value); }, field);
            if (key.bound.most != 0 && !is_within(key, amount))
                add(key.path(),
                    amount_text(key.kind, amount) + " is out of range; " + bound_text(key));
        }
    }

    static std::uint64_t amount_of(bool) { return 0; }
    static std::uint64_t amount_of(LogLevel) { return 0; }
    static std::uint64_t amount_of(std::uint16_t value) { return value; }
    static std::uint64_t amount_of(std::uint32_t value) { return value; }
    static std::uint64_t amount_of(std::uint64_t value) { return value; }
    static std::uint64_t amount_of(Duration value) {
        return static_cast<std::uint64_t>(std::max(value, Duration::zero()).count());
    }
    static std::uint64_t amount_of(const auto& text_or_list) { return text_or_list.size(); }

    void node() {
        const Node& node = config_.node;
        if (!node.name.empty() && !is_valid_node_name(node.name))
            add("node.name",
                in_quotes(node.name) + " is not a valid name; use 1 to 63 of A-Z a-z 0-9 . _ -");
        path("node.state_dir", node.state_dir);
        if (!config_.network.file.empty()) path("network.file", config_.network.file);
        const std::string& keeper = config_.network.keeper;
        if (!keeper.empty() && !crypto::node_id_from_text(keeper))
            add("network.keeper", in_quotes(keeper) + " is not a key; `" + hint::sudo() +
                                      "hearsay network keeper` prints the 52 characters");
        for (const Tag& tag : node.tags) {
            if (!is_valid_tag_key(tag.key))
                add("node.tags",
                    in_quotes(tag.key) + " is not a valid tag; use 1 to 32 of a-z 0-9 . _ -",
                    "." + tag.key);
            if (tag.value.size() > kTagValueSizeMax)
                add("node.tags",
                    "the value of " + in_quotes(tag.key) + " has " +
                        std::to_string(tag.value.size()) + " bytes; at most 128",
                    "." + tag.key);
            if (has_control_character(tag.value))
                add("node.tags",
                    "the value of " + in_quotes(tag.key) + " must not contain control characters",
                    "." + tag.key);
        }
        if (size_of(node.tags) > kTagsSizeMax)
            add("node.tags", "all of them together take " + std::to_string(size_of(node.tags)) +
                                 " bytes, including 2 for each tag; at most 600");
    }

    void path(std::string key, std::string_view text) {
        const std::string wrong = path_problem(text);
        if (!wrong.empty()) add(std::move(key), wrong);
    }

    void listen() {
        const auto& addresses = config_.listen.addresses;
        names("listen.addresses", addresses, check_listen_address);
        // A socket bound to "::" has the port of every address, so a second one cannot be bound.
        const auto any = std::ranges::find(addresses, "::");
        if (any != addresses.end() && addresses.size() > 1)
            add("listen.addresses", "\"::\" already covers every address; list it alone",
                index_text(static_cast<std::size_t>(any - addresses.begin())));
    }

    void discovery() {
        std::vector<std::string> seeds;
        for (const HostPort& seed : config_.discovery.seeds) seeds.push_back(to_text(seed));
        names("discovery.seeds", seeds, [](std::string_view text) {
            return parse_host_port(text)
                       ? std::string()
                       : in_quotes(text) + " is neither an address nor a host name";
        });
        names("discovery.interfaces", config_.discovery.interfaces, check_interface);
        scan();
    }

    void scan() {
        const auto& ranges = config_.discovery.scan;
        for (std::size_t i = 0; i < ranges.size(); ++i) {
            const std::string text = to_text(ranges[i]);
            if (const auto read = parse_range(text); !read)
                add("discovery.scan", explain(read.error(), text), index_text(i));
            for (std::size_t j = 0; j < i; ++j)
                if (contains(ranges[j], ranges[i].first) || contains(ranges[i], ranges[j].first))
                    add("discovery.scan",
                        in_quotes(text) + " overlaps with " + in_quotes(to_text(ranges[j])) +
                            "; list each address once",
                        index_text(i));
        }
    }

    void link() {
        const Link& link = config_.link;
        if (link.probe_after >= link.dead_after)
            add("link.probe_after",
                format(link.probe_after) + " is not less than link.dead_after, " +
                    format(link.dead_after),
                "", "link.dead_after");
        // A healthy neighbour must be heard twice before it can be taken for dead.
        if (link.heartbeat_interval > link.dead_after / 2)
            add("link.heartbeat_interval",
                format(link.heartbeat_interval) + " leaves no room for a lost heartbeat before " +
                    "link.dead_after, " + format(link.dead_after) + "; at most half of it",
                "", "link.dead_after");
    }

    static std::string format(Duration duration) { return in_quotes(format_duration(duration)); }

    void api() {
        const Api& api = config_.api;
        path("api.socket", api.socket);
        if (!api.group.empty() && !is_account(api.group))
            add("api.group", in_quotes(api.group) +
                                 " is not a group name; use 1 to 32 of A-Z a-z " + "0-9 . _ -");
        names("api.publishers", api.publishers, check_account);
        names("api.administrators", api.administrators, check_account);
        names("api.runners", api.runners, check_account);
        names("api.keepers", api.keepers, check_account);
        for (std::size_t i = 0; i < api.topics.size(); ++i) {
            const Api::Topic& topic = api.topics[i];
            if (const std::string wrong = check_pattern(topic.match); !wrong.empty())
                add("api.topic", wrong, index_text(i) + ".match");
            names("api.topic", topic.read, check_account, index_text(i) + ".read");
            names("api.topic", topic.write, check_account, index_text(i) + ".write");
        }
        for (std::size_t i = 0; i < api.accounts.size(); ++i) {
            const Api::Account& account = api.accounts[i];
            names("api.account", account.users, check_account_or_all, index_text(i) + ".users");
            for (const auto& [name, patterns] : kAllowLists)
                names("api.account", account.*patterns, check_pattern,
                      index_text(i).append(".").append(name));
        }
    }

    void flood() {
        const std::uint64_t rate = config_.flood.rate;
        if (rate != 0 && rate < 8 << 10)  // one short message a second, to eight neighbours
            add("flood.rate", format_size(rate) + " a second is too slow; 8KiB or more, or 0");
        names("flood.routed", config_.flood.routed, check_pattern);
        names("flood.topics", config_.flood.topics, check_pattern);
        std::size_t bytes = 0;
        for (const std::string& pattern : config_.flood.topics) bytes += pattern.size();
        if (bytes > kLeafTopicBytesMax)
            add("flood.topics", "the patterns have " + std::to_string(bytes) +
                                    " bytes together; at most 900, so combine some with *");
        const std::string& site_tag = config_.flood.site_tag;
        if (!site_tag.empty() && !is_valid_tag_key(site_tag))
            add("flood.site_tag",
                in_quotes(site_tag) +
                    " is not the key of a tag; 1 to 32 of a-z 0-9 . _ -, such as \"site\"");
    }

    void files() {
        const Files& files = config_.files;
        names("files.senders", files.senders, check_sender);
        path("files.folder", files.folder);
        if (!files.group.empty() && !is_account(files.group))
            add("files.group", in_quotes(files.group) +
                                   " is not the name of a group; 1 to 32 of A-Z a-z 0-9 . _ -, "
                                   "without @");
        if (files.rate != 0 && files.rate < 64 << 10)  // a piece has to come within seconds
            add("files.rate",
                format_size(files.rate) + " a second is too slow; 64KiB or more, or 0");
    }

    // Each entry passes `check` and stands once. `part`: where in the key's value the list is.
    void names(const std::string& key, const std::vector<std::string>& list, CheckName check,
               const std::string& part = "") {
        for (std::size_t i = 0; i < list.size(); ++i) {
            const std::string wrong = check(list[i]);
            if (!wrong.empty()) add(key, wrong, part + index_text(i));
            const auto here = list.begin() + static_cast<std::ptrdiff_t>(i);
            if (std::find(list.begin(), here, list[i]) != here)
                add(key, in_quotes(list[i]) + " is listed twice", part + index_text(i));
        }
    }

    static std::string index_text(std::size_t index) { return "[" + std::to_string(index) + "]"; }

    Config config_;  // a copy, because Field points at what may be changed
    std::vector<Violation> violations_;
};

}  // namespace

bool is_valid_node_name(std::string_view name) { return is_name(name, kAnyCase, kNodeNameSizeMax); }
std::size_t size_of(const std::vector<Tag>& tags) {
    std::size_t size = 0;
    for (const Tag& tag : tags) size += 2 + tag.key.size() + tag.value.size();
    return size;
}

bool is_valid_tag_key(std::string_view key) { return is_name(key, kLower, kTagKeySizeMax); }

std::vector<Violation> validate(const Config& config) { return Check(config).run(); }

std::vector<Violation> find_doubts(const Config& config) {
    const Flood& flood = config.flood;
    std::vector<Violation> doubts;
    if (!flood.leaf && !flood.topics.empty())
        doubts.push_back(
            {"flood.topics", "", "",
             "has no effect without flood.leaf = true; this host receives all topics"});
    for (std::size_t i = 0; i < flood.topics.size(); ++i)
        if (const std::string doubt = pattern_doubt(flood.topics[i]); !doubt.empty())
            doubts.push_back({"flood.topics", "[" + std::to_string(i) + "]", "",
                              in_quotes(flood.topics[i]) + doubt});
    for (std::size_t i = 0; i < config.api.topics.size(); ++i) {
        const Api::Topic& topic = config.api.topics[i];
        const std::string element = "[" + std::to_string(i) + "]";
        const std::string doubt = pattern_doubt(topic.match, "each pattern needs its own table");
        if (!doubt.empty())
            doubts.push_back({"api.topic", element + ".match", "",
                              in_quotes(topic.match) + doubt + ". The table also closes " +
                                  names_text(possible_meanings(topic.match)) +
                                  " to all users that it does not name"});
        if (topic.read.empty() && topic.write.empty())
            doubts.push_back(
                {"api.topic", element, "", "has no effect without a name in read or write"});
    }
    for (std::size_t i = 0; i < config.api.accounts.size(); ++i)
        for (const auto& [name, patterns] : kAllowLists)
            for (const std::string& pattern : config.api.accounts[i].*patterns)
                if (const std::string doubt = pattern_doubt(pattern); !doubt.empty())
                    doubts.push_back({"api.account",
                                      "[" + std::to_string(i) + "]." + std::string(name), "",
                                      in_quotes(pattern) + doubt});
    // No error, because `hearsay tags` can set the tag while the daemon runs.
    if (is_valid_tag_key(flood.site_tag) &&
        std::ranges::count(config.node.tags, flood.site_tag, &Tag::key) == 0)
        doubts.push_back({"flood.site_tag", "", "",
                          "node.tags has no key " + in_quotes(flood.site_tag) +
                              ", so this host is in no site; site_tag = \"site\" goes with "
                              "tags = { site = \"berlin\" }"});
    return doubts;
}

}  // namespace hearsay::config
