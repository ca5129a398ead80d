#include "addons/files/desk.h"

#include "addons/files/store/draft.h"
#include "os/clock.h"

namespace hearsay::files {
namespace {

// The command may be looking at a million files, or reading zeros.
constexpr auto kCommandPatience = 1h;
// For the command to publish the offer, and the daemon to bring it here.
constexpr auto kDraftKept = 30s;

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
        store.reserve(name, draft.room());
    }
}

Json words_for(const Store& store, Offer offer) {
    const auto before = store.offer_for(offer.name);
    offer.version = std::max(os::unix_ms(), before ? before->version + 1 : 0);
    Json words;
    words["offer"] = offer.payload();
    words["replaces"] = before && before->shape ? store.shown(before->envelope.id) : Json();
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
    } catch (const std::exception&) {
        store.end_draft(offer.draft, 0s);
        throw;
    }
    store.end_draft(offer.draft, kDraftKept);
    return words_for(store, offer);
}

Json answer_for(Line& line, Store& store, const Feeder& feeder) {
    const Json request = Json::parse(std::string(text_of(line.receive(8192))));
    const std::string op = request.at("op");
    if (op == "list") {
        Json list = store.list();
        list["bytes_sent"] = feeder.bytes_sent();
        return list;
    }
    Offer offer;
    offer.name = landing_name(request.at("name"));
    return op == "share" ? take_copy(line, store, offer, request) : words_for(store, offer);
}

}  // namespace

void serve_desk(Store& store, const Feeder& feeder, FileDescriptor socket) {
    Line line(std::move(socket), kCommandPatience);
    Json answer;
    try {
        answer = answer_for(line, store, feeder);
    } catch (const std::exception& why) {
        answer["error"] = why.what();
    }
    reply(line, answer);
    if (answer.contains("offer") && ByteReader(line.receive(1)).u8() == Line::kNotPublished)
        store.end_draft(answer["offer"].value("draft", ""), 0s);
}

}  // namespace hearsay::files
