#include "api/reply.h"

#include "api/clients.h"
#include "api/groups.h"
#include "api/json/fields.h"
#include "api/kept.h"
#include "api/links.h"
#include "api/members.h"
#include "api/queue_record.h"
#include "api/rights.h"
#include "api/rules.h"
#include "api/runs.h"
#include "api/saved_queues.h"
#include "api/selection.h"
#include "api/service_record.h"
#include "api/status.h"
#include "api/topics.h"
#include "api/transfer.h"
#include "api/values.h"

namespace hearsay::api {

template <typename Struct>
std::string read_fields(std::string_view object, Struct& into) {
    const FieldResult problem = FieldReader::read(object, into);
    if (!problem) return "";
    if (problem->path.empty()) return "is not a JSON object";
    return (problem->is_missing ? "lacks the key \"" : "has a wrong value for the key \"") +
           problem->path.substr(1) + '"';
}

template <typename Struct>
void write_fields(JsonWriter& json, const Struct& from) {
    FieldWriter writer(json);
    Struct::fields(writer, from);
}

// NOLINTBEGIN(bugprone-macro-parentheses): the argument is a type.
#define HEARSAY_API_STRUCT(Struct)                                       \
    template std::string read_fields<Struct>(std::string_view, Struct&); \
    template void write_fields<Struct>(JsonWriter&, const Struct&)
// NOLINTEND(bugprone-macro-parentheses)
HEARSAY_API_STRUCT(CheckerRecord);
HEARSAY_API_STRUCT(Clients);
HEARSAY_API_STRUCT(Drain);
HEARSAY_API_STRUCT(Finding);
HEARSAY_API_STRUCT(GroupRecord);
HEARSAY_API_STRUCT(GroupState);
HEARSAY_API_STRUCT(Groups);
HEARSAY_API_STRUCT(Health);
HEARSAY_API_STRUCT(HolderState);
HEARSAY_API_STRUCT(HostClients);
HEARSAY_API_STRUCT(ImportedJobs);
HEARSAY_API_STRUCT(Keeper);
HEARSAY_API_STRUCT(Kept);
HEARSAY_API_STRUCT(KeptMessage);
HEARSAY_API_STRUCT(Links);
HEARSAY_API_STRUCT(Members);
HEARSAY_API_STRUCT(Network);
HEARSAY_API_STRUCT(NetworkState);
HEARSAY_API_STRUCT(QueueJobs);
HEARSAY_API_STRUCT(QueueRecord);
HEARSAY_API_STRUCT(QueueValue);
HEARSAY_API_STRUCT(Queues);
HEARSAY_API_STRUCT(Rates);
HEARSAY_API_STRUCT(Recipients);
HEARSAY_API_STRUCT(Rights);
HEARSAY_API_STRUCT(Rules);
HEARSAY_API_STRUCT(Runs);
HEARSAY_API_STRUCT(SavedQueues::Queue);
HEARSAY_API_STRUCT(Scan);
HEARSAY_API_STRUCT(Selection);
HEARSAY_API_STRUCT(ServiceRecord);
HEARSAY_API_STRUCT(StatePlace);
HEARSAY_API_STRUCT(Status);
HEARSAY_API_STRUCT(Sync);
HEARSAY_API_STRUCT(Topics);
HEARSAY_API_STRUCT(Value);
HEARSAY_API_STRUCT(Values);
#undef HEARSAY_API_STRUCT

std::string decoded(const Base64& text) {
    constexpr std::string_view kDigits =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    if (!text || !*text) return "";
    const std::string_view digits = **text;
    std::string bytes;
    std::size_t bits = 0;
    unsigned count = 0;
    for (const char digit : digits.substr(0, digits.find('='))) {
        bits = bits << 6 | kDigits.find(digit);
        if ((count += 6) >= 8) bytes += static_cast<char>(bits >> (count -= 8));
    }
    return bytes;
}

std::uint64_t count_of(const Entries<std::uint64_t>& counts, std::string_view key) {
    for (const auto& [name, count] : counts)
        if (name == key) return count;
    return 0;
}

}  // namespace hearsay::api
