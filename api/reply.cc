#include "api/reply.h"

#include <resolv.h>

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
HEARSAY_API_STRUCT(QueueKeys);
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

// By the C library and not by libsodium, so that libhearsay builds with nothing but a compiler.
std::string decoded(const Base64& text) {
    if (!text || !*text) return "";
    std::string bytes((*text)->size(), '\0');
    const int size =
        b64_pton((*text)->c_str(), reinterpret_cast<unsigned char*>(bytes.data()), bytes.size());
    bytes.resize(size < 0 ? 0 : static_cast<std::size_t>(size));
    return bytes;
}

std::uint64_t count_of(const Entries<std::uint64_t>& counts, std::string_view key) {
    for (const auto& [name, count] : counts)
        if (name == key) return count;
    return 0;
}

}  // namespace hearsay::api
