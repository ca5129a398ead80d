#include "daemon/api/answers/kept.h"

#include <map>
#include <set>

#include "api/kept.h"
#include "config/text/typed.h"
#include "daemon/api/lines/message.h"
#include "daemon/api/lines/sync.h"
#include "daemon/gossip/types/headers.h"
#include "daemon/messaging/hosts/addressing.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/messaging/hosts/members.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kKeptDigitsMin = 6;
constexpr std::size_t kBriefListMax = 50;
constexpr std::size_t kWaitingListedMax = 64;                   // for each of many messages
constexpr std::size_t kKeptPayloadsMax = std::size_t{4} << 20;  // in one reply
constexpr std::size_t kKeptEntryBytes = 512;                    // of a usual one in the reply

// The hosts that live or may come back.
class Expected {
public:
    struct Host {
        const gossip::MemberSnapshot* member = nullptr;
        std::string key;
        std::string label;
        std::vector<std::string> roles;
        gossip::KeptReceipt has_got;
        bool is_admitted = true;
        std::string accepted_name;
        const Host* online_namesake = nullptr;  // of an offline host
    };

    explicit Expected(const NodeMessages& target)
        : target_(target), snapshot_(target.expected_hosts()), labels_(labels_of(snapshot_)) {
        std::map<crypto::NodeId, std::string> accepted_names;
        std::map<crypto::NodeId, std::vector<std::string>> roles;
        std::set<crypto::NodeId> outsiders;
        for (auto& host : target.keeping().hosts) {
            roles[host.id] = std::move(host.roles);
            if (host.by == gossip::DecidedBy::person)
                accepted_names[host.id] = std::move(host.listed_name);
            if (host.standing != gossip::Standing::in) outsiders.insert(host.id);
        }
        for (const gossip::MemberSnapshot& member : snapshot_.members)
            hosts_.push_back({&member, crypto::to_text(member.id), label_of(member.id, ""),
                              roles[member.id], target.receipt_of(member.id),
                              !outsiders.contains(member.id), accepted_names[member.id]});
        std::map<std::string_view, const Host*> online;
        for (const Host& host : hosts_)
            if (host.is_admitted && !host.member->is_gone()) online[host.member->name] = &host;
        for (Host& host : hosts_)
            if (host.member->is_gone() && online.contains(host.member->name))
                host.online_namesake = online[host.member->name];
    }

    const gossip::Snapshot& snapshot() const { return snapshot_; }

    std::string label_of(const crypto::NodeId& id, std::string_view name) const {
        const auto found = labels_.find(id);
        if (found != labels_.end() && !found->second.empty()) return found->second;
        return name.empty() ? crypto::short_text(id) : std::string(name);
    }

    // Thousands of messages are for the same few words. A host that is not admitted is waited for
    // only if it is named by its key.
    const std::vector<const Host*>& meant_by(const gossip::Letter& letter) {
        const auto [found, is_new] = meant_.try_emplace(gossip::encode_letter(letter));
        if (!is_new) return found->second;
        for (const Host& host : hosts_)
            if ((is_for(host, letter) || letter.key_named(host.accepted_name) != nullptr) &&
                (host.is_admitted || std::ranges::count(letter.to, host.key) > 0))
                found->second.push_back(&host);
        return found->second;
    }

    // For a reinstalled host, what its former key has acknowledged counts.
    bool has_got(const Host& host, const gossip::KeptMessage& message) const {
        if (host.has_got(message) || namesake_has_got(host, message)) return true;
        const crypto::NodeId* const former = message.letter.key_named(host.accepted_name);
        return former != nullptr && !is_for(host, message.letter) &&
               target_.receipt_of(*former)(message);
    }

private:
    // A message for a group does not wait for what may be a former key.
    static bool namesake_has_got(const Host& host, const gossip::KeptMessage& message) {
        const Host* const other = host.online_namesake;
        const gossip::Letter& letter = message.letter;
        return other != nullptr && !letter.is_sealed && letter.more_hosts.empty() &&
               std::ranges::count(letter.to, host.key) == 0 && is_for(*other, letter) &&
               other->has_got(message);
    }

    static bool is_for(const Host& host, const gossip::Letter& letter) {
        return gossip::is_for({host.member->id, host.member->tags, host.roles}, letter);
    }

    const NodeMessages& target_;
    gossip::Snapshot snapshot_;
    std::map<crypto::NodeId, std::string> labels_;
    std::vector<Host> hosts_;
    std::map<Bytes, std::vector<const Host*>> meant_;
};

// "UID/0", or how that begins.
void keep_called(std::vector<gossip::ListedKept>& all, const std::string& typed) {
    const std::string id = config::small_letters(typed);
    std::erase_if(all, [&](const gossip::ListedKept& kept) {
        return id.size() < kKeptDigitsMin ||
               !message_id_text({kept.message->uid, 0}).starts_with(id);
    });
}

void add_waiting(api::KeptMessage& entry, const gossip::KeptMessage& message, Expected& expected,
                 std::size_t listed_max) {
    for (const Expected::Host* host : expected.meant_by(message.letter)) {
        if (expected.has_got(*host, message)) continue;
        if (++entry.waiting_count <= listed_max) {
            entry.waiting.push_back(host->label);
            entry.waiting_ids.push_back(host->key);
        }
    }
}

bool has_key_prefixes(const gossip::Letter& letter) {
    return letter.is_sealed || !letter.more_hosts.empty();
}

// With the whole keys of the hosts of which the letter holds only the beginning.
std::vector<std::string> words_of(const gossip::Letter& letter,
                                  const std::optional<KnownHosts>& known) {
    if (!known || !has_key_prefixes(letter)) return letter.to;
    std::vector<std::string> words = letter.is_sealed ? std::vector<std::string>() : letter.to;
    const auto& prefixes = letter.is_sealed ? letter.recipients : letter.more_hosts;
    const std::set<std::uint64_t> wanted(prefixes.begin(), prefixes.end());
    for (const KnownHosts::Host& host : known->all())
        if (wanted.contains(gossip::first_bytes_of(host.member.id)))
            words.push_back(crypto::to_text(host.member.id));
    return words;
}

api::KeptMessage kept_entry(const gossip::ListedKept& kept, const Expected& expected,
                            const std::optional<KnownHosts>& known) {
    const gossip::KeptMessage& message = *kept.message;
    api::KeptMessage entry;
    entry.id = message_id_text({message.uid, 0});
    entry.topic = message.topic;
    entry.publisher = crypto::to_text(message.publisher);
    entry.name = message.name;
    entry.label = expected.label_of(message.publisher, message.name);
    entry.to = words_of(message.letter, known);
    entry.is_sealed = message.letter.is_sealed;
    entry.user = message.letter.user;
    entry.created = utc_text(message.created_ms);
    entry.until = utc_text(message.ends_ms());
    entry.bytes = message.payload.size();
    entry.is_for_here = kept.is_for_here;
    entry.is_held_back = kept.is_held_back;
    return entry;
}

// Programs here read what they could have subscribed to, or have published.
std::optional<Bytes> payload_for(const ApiCall& to, const gossip::ListedKept& kept,
                                 const crypto::NodeId& self) {
    const gossip::KeptMessage& message = *kept.message;
    const bool is_sealed = message.letter.is_sealed;
    if (kept.is_held_back || !(kept.is_for_here || message.publisher == self) ||
        to.caller.access_to(ApiRight::read, message.topic, is_sealed) !=
            LocalAccessVerdict::allowed)
        return std::nullopt;
    if (is_sealed) return to.context.target.open_kept(message);
    return Bytes(message.payload.begin(), message.payload.end());
}

// With its headers, which the same readers may see.
void add_payload(api::KeptMessage& entry, const ApiCall& to, const gossip::ListedKept& kept,
                 const crypto::NodeId& self, std::size_t& room) {
    const Bytes& headers = kept.message->letter.headers;
    const bool fits = kept.message->payload.size() + headers.size() <= room;
    const auto payload = fits ? payload_for(to, kept, self) : std::nullopt;
    entry.payload_base64.emplace();
    if (!payload) return;
    room -= payload->size() + headers.size();
    entry.payload_base64.emplace(crypto::base64(*payload));
    entry.headers = gossip::decode_headers(kept.open_headers ? kept.open_headers() : headers);
}

}  // namespace

void KeptReach::write(JsonWriter& json) const {
    json.key("hosts").number(living);
    write_texts(json, "too_old", {});  // the libraries of 0.6.0 need the key
    write_texts(json, "away", away);
    write_texts(json, "away_ids", away_ids);
}

void KeptReach::add(const MeantHost& host) {
    if (host.is_away()) {
        away.push_back(host.label);
        away_ids.push_back(crypto::to_text(host.id));
    } else {
        ++living;
    }
}

std::optional<ApiError> address_kept(const NodeMessages& target, const SelectionWords& words,
                                     gossip::Letter& letter, KeptReach& reach,
                                     std::vector<std::string>& warnings) {
    const KnownHosts known(target);
    const Selection selection = select_hosts(known, KnownHosts::Use::kept, words);
    std::vector<MeantHost> meant;
    if (auto error = address_letter(known, KnownHosts::Use::kept, selection, letter, meant))
        return error;
    warnings = selection.warnings;
    Expected expected(target);
    for (const Expected::Host* host : expected.meant_by(letter)) {
        const gossip::MemberSnapshot& member = *host->member;
        reach.add({member.id, member.name, host->label,
                   host->is_admitted ? member.state : gossip::MemberState::failed});
    }
    return std::nullopt;
}

std::optional<ApiError> refuse_beyond_share(const NodeMessages& target, const std::string& user,
                                            std::size_t size) {
    const crypto::NodeId self = target.status().id;
    std::size_t count = 1;
    for (const gossip::ListedKept& kept : target.kept()) {
        const gossip::KeptMessage& message = *kept.message;
        if (kept.is_withdrawn || message.publisher != self || message.letter.user != user) continue;
        ++count;
        size += message.payload.size() + gossip::encode_letter(message.letter).size();
    }
    if (count <= gossip::KeptUse::kShareMessages / 4 && size <= gossip::KeptUse::kShareBytes / 4)
        return std::nullopt;
    return ApiError{
        "kept_share_full",
        "a user with an allow list has at most 256 durable messages, of 2 MiB together"};
}

void answer_kept(const ApiCall& to, const KeptRequest& request) {
    TopicPatterns topics;
    if (const auto error =
            add_patterns(topics, request.topics.value_or(std::vector<std::string>())))
        return to.refuse(*error);
    std::vector<gossip::ListedKept> all = to.context.target.kept();
    if (request.message) keep_called(all, *request.message);
    std::erase_if(all, [&](const gossip::ListedKept& kept) {
        return kept.is_withdrawn || (!topics.empty() && !topics.match(kept.message->topic));
    });
    const std::size_t listed = request.brief ? std::min(all.size(), kBriefListMax) : all.size();
    Expected expected(to.context.target);
    std::optional<KnownHosts> known;
    if (std::ranges::any_of(all,
                            [](const auto& one) { return has_key_prefixes(one.message->letter); }))
        known.emplace(to.context.target);
    const crypto::NodeId& self = expected.snapshot().self;
    const auto newest = std::span(all).last(listed);
    // The payloads can be megabytes. So that they are in memory only once, the line does not grow
    // in steps, and the entries of api::Kept are made and written one by one.
    std::size_t room = request.payloads ? kKeptPayloadsMax : 0;
    std::size_t bytes = 0;
    for (const gossip::ListedKept& kept : newest)
        bytes += kept.message->payload.size() + kept.message->letter.headers.size();
    to.out.reserve(std::min(bytes, room) * 4 / 3 + listed * kKeptEntryBytes);
    to.ok([&](JsonWriter& json) {
        json.key("count").number(all.size()).key("kept").begin_array();
        for (const gossip::ListedKept& kept : newest) {
            api::KeptMessage entry = kept_entry(kept, expected, known);
            add_waiting(entry, *kept.message, expected, listed == 1 ? SIZE_MAX : kWaitingListedMax);
            if (request.payloads) add_payload(entry, to, kept, self, room);
            api::write_fields(json.begin_object(), entry);
            json.end_object();
        }
        json.end_array().key("complete").flag(is_complete(to.context.target.sync().kept));
    });
}

void answer_withdraw(const ApiCall& to, const WithdrawRequest& request) {
    NodeCommands& target = to.context.target;
    std::vector<gossip::ListedKept> found = target.kept();
    keep_called(found, request.message);
    if (found.size() != 1)
        return to.done(found.empty() ? refusals::kNoSuchKept : refusals::kSeveralKept);
    const gossip::KeptMessage& message = *found.front().message;
    if (const auto why = to.caller.refuse(to.request, ApiRight::publish, message.topic))
        return to.refuse({"forbidden", *why});
    if (to.caller.is_restricted() && message.letter.user != to.caller.user() &&
        !to.caller.may(ApiRight::keep))
        return to.refuse(
            {"not_yours", "a user with an allow list can withdraw only its own messages"});
    // That of another host is withdrawn with the keeper key.
    if (message.publisher != target.status().id && to.caller.refuse(to.request, ApiRight::keep))
        return to.done(refusals::kNotYours);
    const crypto::Uid uid = message.uid;
    AuditEntry entry("withdraw");
    entry.add("message", message_id_text({uid, 0})).add("topic", message.topic);
    entry.add("publisher", crypto::to_text(message.publisher));
    if (const auto refusal = target.withdraw(uid)) return to.done(refusal);
    // Not the attempts that fail, which any account can repeat without a limit.
    to.caller.record(entry);
    to.ok([&](JsonWriter& json) { json.key("message").text(message_id_text({uid, 0})); });
}

}  // namespace hearsay::host
