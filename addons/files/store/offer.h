#pragma once

#include <optional>

#include "addons/files/store/shape.h"
#include "platform/json.h"

namespace hearsay::files {

// What is no UTF-8 is replaced.
std::string line_for(const Json& json);
// Milliseconds since 1970.

// Under which a file lands: composed (NFC), so that two which look the same are. Throws Trouble if
// it could lead elsewhere or break a line.
std::string landing_name(const std::string& typed);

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

    // Throws if that is no offer.
    static Offer read(Envelope envelope, const Json& payload);
    Json payload() const;

    bool is_newer_than(const Offer& other) const;
    std::uint64_t created_ms() const;
    std::uint64_t until_ms() const;
};

}  // namespace hearsay::files
