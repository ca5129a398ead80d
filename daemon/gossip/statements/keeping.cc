#include "daemon/gossip/statements/keeping.h"

#include <algorithm>

#include "base/byte_io.h"
#include "crypto/keeping.h"

// What was decided, as it is held, kept over a restart and enforced. exchange.cc brings it to
// others, orders.cc makes it.
namespace hearsay::gossip {
namespace {

// What is saved: items of type u8 | size u16 | bytes.
enum class Item : std::uint8_t { keeper = 1, decision = 2, seen = 3, network = 4 };

void write_item(ByteWriter& writer, Item item, ByteView bytes) {
    writer.u8(static_cast<std::uint8_t>(item));
    writer.u16(static_cast<std::uint16_t>(bytes.size()));
    writer.bytes(bytes);
}

}  // namespace

Keeping::Keeping(Core& core, Links& links, Membership& membership, VerifyDesk& desk)
    : core_(core), links_(links), membership_(membership), desk_(desk) {}

void Keeping::begin(KeepingSetup setup, Now now) {
    if (setup.followed) follow(*setup.followed, now);
    if (setup.keeper != nullptr) set_keeper(*setup.keeper, now);
    restore(setup.saved, now);
    pass_ = SignedDecision::parse(setup.pass);
    save_at_.reset();
}

Bytes Keeping::save() const {
    Bytes saved;
    ByteWriter writer(saved);
    write_item(writer, Item::network, core_.network.id.view());
    if (keeper_) write_item(writer, Item::keeper, keeper_->view());
    decisions_.for_each([&](const SignedDecision& decision) {
        write_item(writer, Item::decision, decision.encode());
    });
    for (const auto& [id, host] : seen_) {
        Bytes item;
        ByteWriter(item).bytes(id.view());
        ByteWriter(item).u64(host.since_ms);
        ByteWriter(item).bytes(bytes_of(host.name));
        write_item(writer, Item::seen, item);
    }
    return saved;
}

// What this host has checked before; others check it again. Nothing of another network, whose token
// may have been put in the place of this one's, and no decisions of a keeper that is followed no
// more. Items of later versions are skipped.
void Keeping::restore(ByteView saved, Now now) {
    ByteReader reader(saved);
    bool is_of_here = false;
    bool is_of_keeper = false;
    while (!reader.at_end() && reader.ok()) {
        const Item item{reader.u8()};
        const ByteView bytes = reader.bytes(reader.u16());
        ByteReader fields(bytes);
        if (item == Item::network)
            is_of_here = std::ranges::equal(bytes, core_.network.id.view());
        if (!is_of_here) continue;
        if (item == Item::keeper && bytes.size() == crypto::NodeId::kSize) {
            if (!keeper_) adopt(crypto::NodeId::from(bytes), now);
            is_of_keeper = keeper_ == crypto::NodeId::from(bytes);
        }
        if (item == Item::seen && signer_ != nullptr) {
            const auto id = fields.fixed<crypto::NodeId>();
            const std::uint64_t since_ms = fields.u64();
            if (fields.ok()) seen_[id] = {std::string(text_of(fields.rest())), since_ms};
        }
        if (item != Item::decision || !is_of_keeper) continue;
        if (auto decision = SignedDecision::parse(bytes)) decisions_.add(std::move(*decision));
    }
    decisions_.for_each(About::host, [&](const SignedDecision& decision) {
        if (decision.says.is_out) verdicts_.push_back({key_of(decision.says), false});
    });
    is_unjudged_ = true;
}

void Keeping::note_change(Instant now) {
    is_unjudged_ = true;
    rules_.forget();
    refused_topic_.reset();
    save_at_ = save_at_.value_or(now + kSavePause);
}

std::optional<Counter> Keeping::refusal(const crypto::NodeId& publisher, std::string_view topic) {
    if (decisions_.limits_nobody()) return std::nullopt;
    if (decisions_.standing_of(publisher) != Standing::in) return Counter::refused_not_in;
    if (!rules_.allows(decisions_.roles_of(publisher), topic)) return Counter::refused_no_role;
    return std::nullopt;
}

std::optional<PublishError> Keeping::refuse_own(std::string_view topic) {
    if (decisions_.limits_nobody()) return std::nullopt;
    if (own_standing() != Standing::in) return PublishError::not_in;
    if (rules_.allows(decisions_.roles_of(core_.self_id), topic)) return std::nullopt;
    refused_topic_ = std::string(topic);
    return PublishError::no_role;
}

void Keeping::serve(Link& link) const {
    switch (decisions_.limits_nobody() ? Standing::in : decisions_.standing_of(link.id())) {
        case Standing::in:
            return link.set_service(Link::Service::all);
        case Standing::waiting:
            return link.set_service(Link::Service::records);
        case Standing::out:
            return link.set_service(Link::Service::nothing);
    }
}

std::vector<crypto::NodeId> Keeping::take_outcasts() {
    std::vector<crypto::NodeId> outcasts;
    if (!std::exchange(is_unjudged_, false)) return outcasts;
    links_.for_each([&](Link& link) {
        serve(link);
        show_why_not(link);
        if (is_out(link.id())) outcasts.push_back(link.id());
    });
    return outcasts;
}

}  // namespace hearsay::gossip
