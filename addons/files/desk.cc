#include "addons/files/desk.h"

#include "addons/files/store/draft.h"
#include "api/names.h"
#include "config/text/escape.h"
#include "config/text/timestamp.h"
#include "os/clock.h"
#include "os/service_log.h"

namespace hearsay::files {
namespace {

// The command may be looking at a million files, or reading zeros.
constexpr auto kCommandPatience = 1h;
// For the command to publish the offer, and the daemon to bring it here.
constexpr auto kDraftKept = 30s;
constexpr std::size_t kRequestSizeMax = std::size_t{64} << 10;  // above kRecipientsMax keys

void reply(Line& line, const Json& json) { line.send(bytes_of(line_for(json))); }

Shape receive_copy(Line& line, Store& store, const std::string& name, const Places& places) {
    Draft draft(places);
    while (true) {
        ByteReader parcel(line.receive(2 * Line::kBytesMax));
        const std::uint8_t kind = parcel.u8();
        if (kind == Line::kEnd) return draft.finish();
        if (kind == Line::kEntry) {
            draft.add(Entry::read(parcel));
        } else {
            const std::uint64_t offset = parcel.u64();
            draft.add(offset, parcel.rest());
        }
        store.reserve(name, draft.room(), draft.room());
    }
}

Json words_for(const Store& store, Offer offer) {
    const auto before = store.offer_for(offer.name, [](const Offer&) { return true; });
    offer.is_local = offer.is_local && before;
    offer.version = offer.is_local ? before->version
                                   : std::max(os::unix_ms(), before ? before->version + 1 : 0);
    if (before && before->is_sealed() == offer.is_sealed()) {
        offer.earlier = before->earlier;
        offer.earlier.insert(offer.earlier.begin(), before->envelope.id);
        offer.earlier.resize(std::min(offer.earlier.size(), Offer::kEarlierMax));
        offer.same_earlier =
            offer.has_content_of(*before) ? before->same_earlier.value_or(0) + 1 : 0;
    }
    // For hosts that have missed the offer before, if that was for the same ones.
    if (before && before->held_for == offer.held_for) offer.inherit_update(*before);
    Json words;
    words["offer"] = offer.payload();
    // A removal outlives a share, and has to reach hosts that return after that has expired.
    words["standing"] = store.own_offers([&](const Offer& earlier) {
        return earlier.name == offer.name && (earlier.shape || !offer.shape);
    });
    words["replaces"] = Json();
    if (before && before->shape)
        words["replaces"] = {{"message", before->envelope.id},
                             {"publisher", before->envelope.publisher},
                             {"label", before->envelope.label},
                             {"sealed", before->is_sealed()}};
    return words;
}

Json take_copy(Line& line, Store& store, Offer offer, const Json& request) {
    if (request.value("held", false))
        offer.held_for = hex_of(hash_of(bytes_of(line_for(request.at("to")))));
    const Places places = store.begin_draft(offer);
    try {
        store.reserve(offer.draft, request.at("room"));
        reply(line, Json::object());
        offer.shape = receive_copy(line, store, offer.draft, places);
        store.finish_draft(offer);
    } catch (const std::exception&) {
        store.end_draft(offer.draft, 0s);
        throw;
    }
    store.end_draft(offer.draft, kDraftKept);
    return words_for(store, offer);
}

// Whoever forgets --sealed on an update would give the name and the content to every member.
void refuse_unsealing(const Store& store, const std::string& name) {
    if (store.is_sealed(name))
        throw Trouble(name + " was shared sealed: add --sealed; to share it with that name " +
                      "unsealed, first type: hearsay files --everywhere --remove " +
                      config::shell_word(name));
}

// Even a removal on this host alone is a message that all members relay.
Json removal_words(const Store& store, Offer offer, const Json& request) {
    offer.is_local = !request.value("everywhere", true);
    if (auto hosts = store.sealed_hosts(offer.name); !hosts.empty()) {
        const std::string own_key = request.at("host");
        if (!request.at("everywhere").get<bool>()) hosts.clear();
        hosts.insert(own_key);
        if (hosts.size() > kRecipientsMax + 1)
            throw Trouble("too many hosts have had it for one removal: remove it on each");
        offer.seal_for(std::move(hosts));
    }
    return words_for(store, offer);
}

// A `files_lock` lasts until the caller hangs up.
Json answer_for(Line& line, Store& store, const Feeder& feeder, Tickets& tickets,
                const Caller& caller, std::shared_ptr<const void>& files_lock) {
    const Json request = Json::parse(std::string(text_of(line.receive(kRequestSizeMax))));
    const std::string op = request.at("op");
    if (op == "arrival")
        return store.arrival(request.at("message"), request.at("name"),
                             config::parse_timestamp(request.value("created", "")).value_or(0),
                             request.at("offered"));
    if (op == "lock") {
        if (!caller.owns_store()) throw Trouble("only root may hold updates back");
        store.inspector().inspect(Inspector::Depth::quick);
        Json answer{{"state", "arrived"}};
        files_lock = store.lock_files(request.at("messages"), answer);
        return answer;
    }
    if (op == "list") {
        const bool reads_sealed = caller.owns_store() || caller.is_in(store.reader_group());
        store.inspector().inspect(Inspector::Depth::quick);
        Json list =
            store.list([&](const Offer& offer) { return reads_sealed || !offer.is_sealed(); });
        list["bytes_sent"] = feeder.bytes_sent();
        return list;
    }
    if (!caller.owns_store() && !tickets.redeem(request.value("ticket", ""))) {
        os::log_info("refused a request of local uid " + std::to_string(caller.user) +
                     ", who has not shown the right to publish " + api::kOffersTopic);
        throw Trouble(std::string("hearsayd has not confirmed that you may publish ") +
                      api::kOffersTopic + ": try again, or use sudo");
    }
    Offer offer;
    offer.name = landing_name(request.at("name"));
    if (op == "remove") return removal_words(store, offer, request);
    if (op == "share.sealed")
        offer.seal_for(request.at("to"));
    else if (op == "share")
        refuse_unsealing(store, offer.name);
    else
        throw Trouble("the command and hearsay-files are of different versions");
    return take_copy(line, store, offer, request);
}

}  // namespace

void serve_desk(Store& store, const Feeder& feeder, Tickets& tickets, FileDescriptor socket) {
    const Caller caller = Caller::at(socket);
    Line line(std::move(socket), kCommandPatience);
    Json answer;
    std::shared_ptr<const void> files_lock;
    try {
        answer = answer_for(line, store, feeder, tickets, caller, files_lock);
    } catch (const std::exception& why) {
        answer["error"] = why.what();
    }
    reply(line, answer);
    if (files_lock) line.await_end();
    if (answer.contains("offer") && ByteReader(line.receive(1)).u8() == Line::kNotPublished)
        store.end_draft(answer["offer"].value("draft", ""), 0s);
}

}  // namespace hearsay::files
