#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/json/writer.h"
#include "base/time.h"

// A reply that two programs read is a struct of this folder: the daemon fills it, and programs read
// it. API.md says what each key means. A struct lists its keys once, in the order of the JSON:
//
//     field.required(key, member)   it is always sent, so a reply without it is an error
//     field.sparse(key, member)     it is left out while the member has its default
//     field.source(member)          takes the JSON of the whole object, for `--json` to pass on
//
// Unknown keys are ignored. An empty optional is null, a Duration is seconds, and a time is text.
namespace hearsay::api {

// An object whose keys are data, in order.
template <typename Value>
using Entries = std::vector<std::pair<std::string, Value>>;
using Texts = std::vector<std::string>;
// Bytes that are left out unless they were asked for, and null if the caller may not have them.
using Base64 = std::optional<std::optional<std::string>>;
// Returns the bytes; they are empty if the text is absent, null or not base64.
std::string decoded(const Base64& text);

// These two exist for the types that api/reply.cc lists.

// Returns what is wrong, as `lacks the key "members[].state"`; empty: nothing is.
template <typename Struct>
std::string read_fields(std::string_view object, Struct& into);
// Into an object that is open.
template <typename Struct>
void write_fields(JsonWriter& json, const Struct& from);

// For what any member may have written: whatever is missing or wrong keeps its default.
template <typename Struct>
Struct read_leniently(std::string_view object) {
    Struct result;
    read_fields(object, result);
    return result;
}

template <typename Struct>
std::string to_json(const Struct& from) {
    std::string text;
    JsonWriter json(text);
    write_fields(json.begin_object(), from);
    json.end_object();
    return text;
}

// Zero if the key is not there.
std::uint64_t count_of(const Entries<std::uint64_t>& counts, std::string_view key);

}  // namespace hearsay::api
