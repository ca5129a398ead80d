#pragma once

#include <optional>
#include <set>

#include "addons/files/local/audience.h"
#include "addons/files/store/shape.h"
#include "platform/json.h"

namespace hearsay::files {

inline constexpr std::size_t kShortKeySize = 16;  // as `hearsay members` shows it

// What is no UTF-8 is replaced.
std::string line_for(const Json& json);

// Under which a file lands: composed (NFC), so that two which look the same are. Throws Trouble if
// it could lead elsewhere or break a line.
std::string landing_name(const std::string& typed);

// The hosts that may exchange the pieces of a sealed share, and what they call it.
struct Audience {
    // In place of the root. Nobody else can compute it, even from a guess of the content, so
    // another offer cannot make a recipient fetch these pieces for it.
    Hash transfer_id;
    std::set<std::string> hosts;
};

// What a host has said about a name: that it is this file or folder, or nothing any more. Of all
// that a host takes for one name the newest counts.
struct Offer {
    // Of the message that brought it.
    struct Envelope {
        std::string id;
        std::string publisher;
        std::string label;
        std::string created;
        double lifetime = 0;  // seconds
        std::string user{};   // who sent it, as that host claims; for logs only
        // None: not known. Of another host's offer only "all hosts" is kept, to bound the memory.
        std::optional<Selection> to{};
    };

    Envelope envelope;
    std::string name;
    // The publisher's time, or more: above that of all offers it knew for the name.
    std::uint64_t version = 0;
    std::optional<Shape> shape;  // none: remove it
    // For the publisher itself: the draft that has the copy, and, if it only holds that for others,
    // a hash of who they are.
    std::string draft;
    std::string held_for;
    // Of a sealed offer, else empty: the keys of the hosts that it is for, and a random secret.
    std::set<std::string> recipients{};
    Hash salt{};
    // Hosts that have this content write it anew, and run their handlers.
    bool is_forced = false;
    // A removal on one host. It has the version of what it removes and wins the tie, so that this
    // host's clock cannot make it outrank a later share.
    bool is_local = false;
    // Not 0 if it ends before its message does: only a kept message can be withdrawn, and that
    // lives for more than an hour.
    std::uint64_t lifetime_ms = 0;
    // How it replaces an older version. Something may have mounted a name that was updated in
    // place, and a swap would leave that mount empty, so later offers inherit this unless they ask
    // for one.
    enum class Update : std::uint8_t {
        unstated,
        swap,
        in_place,   // see Merge; it is refused where that is not possible
        inherited,  // in place where that is possible
    };
    Update update = Update::unstated;
    // The ids of the last offers of its name that were sealed like it, or not. A queued order has
    // no hash of a sealed file, and a stored one may have none at all. So by these ids its target
    // judges what has replaced an offer that it never heard.
    static constexpr std::size_t kEarlierMax = 16;
    std::vector<std::string> earlier{};
    // How many of those, from the first, had this content. A stored offer may lack the count.
    std::optional<std::uint64_t> same_earlier{};

    // Throws if that is no offer.
    static Offer read(Envelope envelope, const Json& payload);
    Json payload() const;

    bool is_sealed() const { return !recipients.empty(); }
    bool is_in_place() const { return update == Update::in_place || update == Update::inherited; }
    void inherit_update(const Offer& older);
    // Makes it a sealed one. Throws Trouble if those are not 1 to kRecipientsMax keys.
    void seal_for(std::set<std::string> keys);
    // Whether that host may learn of it.
    bool is_visible_to(const std::string& host) const;
    // Whether every host that may learn of `other` may learn of this one.
    bool is_visible_with(const Offer& other) const;
    // The same name and content, and both sealed or neither.
    bool has_content_of(const Offer& other) const;
    // Whether a host that has `older` has nothing to do for this one.
    bool repeats(const Offer& older) const;
    // False if that is not certain.
    bool reaches_all_of(const Offer& other) const;
    // Precondition of both: is_sealed(), and for the second a shape.
    std::set<std::string> recipients_and_sender() const;
    Hash transfer_id() const;

    // "alpha (key ..., user ann)", for the log.
    std::string sender_text() const;
    bool is_newer_than(const Offer& other) const;
    // Milliseconds since 1970, by its publisher's clock.
    std::uint64_t created_ms() const;
    std::uint64_t until_ms() const;
    std::uint64_t message_until_ms() const;
};

}  // namespace hearsay::files
