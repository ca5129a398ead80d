#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/kept.h"

namespace hearsay::api {

// What runs have to know of an offer of hearsay-files. addons/files/store/offer.h has all of it.
struct FileOffer {
    std::string id;       // of its message
    std::string created;  // likewise
    // The rest is empty for a reader who is not given the payload, as of most sealed ones.
    std::string name = {};
    std::string hash = {};  // of its content
    std::int64_t version = 0;
    bool is_sealed = false;
    bool is_removal = false;
    bool is_local = false;            // a removal on one host
    bool is_only_for_others = false;  // it is addressed to its sender, but does not land there
    std::vector<std::string> earlier = {};  // the offers that it has replaced
    std::int64_t same_earlier = 0;          // how many of those, from the first, had this content
    bool counts_same = false;               // a stored offer may lack that count

    static FileOffer read(std::string id, std::string created, std::string_view payload);
    static FileOffer read(const KeptMessage& message);

    // Of two with one name.
    bool is_newer_than(const FileOffer& other) const;
};

// A short file offer ends before the kept message that carries it. False without its payload.
bool has_offer_ended(const KeptMessage& offer, std::uint64_t at_unix_ms);

}  // namespace hearsay::api
