#include "daemon/gossip/types/sealed.h"

#include <set>

#include "crypto/ed25519.h"
#include "daemon/gossip/types/user_name.h"
#include "daemon/node/sealing.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"
#include "tests/unit/daemon/gossip/stage.h"

// Sealed messages between whole engines, with real keys and ciphers.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using Texts = std::vector<std::string>;

// A real key, whose signatures are the cheap ones that ground::Lan checks.
class OpeningSigner final : public crypto::Signer {
public:
    explicit OpeningSigner(unsigned number)
        : key_(ground::secret_of(static_cast<std::uint8_t>(number))),
          cheap_(ground::kCryptoSecret, key_.id()) {}
    crypto::NodeId id() const override { return key_.id(); }
    crypto::Signature sign(ByteView message) const override {
        ++signatures;
        return cheap_.sign(message);
    }
    std::optional<crypto::Secret> unwrap_key(ByteView slot) const override {
        ++unwrapped;
        return key_.unwrap_key(slot);
    }

    mutable std::size_t unwrapped = 0;
    mutable std::size_t signatures = 0;

private:
    crypto::Ed25519Signer key_;
    sim::CheapSigner cheap_;
};

const OpeningSigner& opener(unsigned number) {
    static std::map<unsigned, OpeningSigner> signers;
    REQUIRE(crypto::initialise());
    return signers.try_emplace(number, number).first->second;
}

host::Sealing sealing_for(std::initializer_list<unsigned> recipients, const Letter& letter = {}) {
    host::Sealing sealing{ground::make_network().id, opener(1).id(), "news", letter, {}};
    for (const unsigned number : recipients) sealing.recipients.push_back(opener(number).id());
    return sealing;
}

host::SealedLetter sealed_by(const host::Sealing& sealing, std::string_view text) {
    auto sealed = host::seal_letter(sealing, bytes_of(text));
    REQUIRE(sealed);
    return std::move(*sealed);
}

// Valid public keys with the first 8 bytes of `key`. Nobody has their secret halves.
std::vector<crypto::NodeId> keys_like(crypto::NodeId key, std::size_t count) {
    std::vector<crypto::NodeId> keys;
    for (unsigned i = 1; keys.size() < count; ++i) {
        key.bytes[8] = static_cast<std::uint8_t>(i);
        key.bytes[9] = static_cast<std::uint8_t>(i >> 8);
        if (crypto::seal_text({&key, 1}, {}, {})) keys.push_back(key);
    }
    return keys;
}

Letter answer_letter(unsigned asker, const MessageId& question) {
    Letter letter;
    letter.kind = Letter::Kind::answer;
    letter.asker = opener(asker).id();
    letter.question = question;
    return letter;
}

struct SealedLan : ground::Lan {
    explicit SealedLan(unsigned count) {
        for (unsigned i = 1; i <= count; ++i) join(i);
        REQUIRE(run_until([&] { return is_complete(); }));
        run_for(1s);
    }
    void join(unsigned number, const Change& change = {}, bool with_seed = true) {
        const Change with_key = [&](EngineSetup& setup) {
            setup.signer = &opener(number);
            if (change) change(setup);
        };
        add(number, with_key, with_seed);
    }
    Result<PublishTicket, Refusal> try_send(const host::SealedLetter& sealed,
                                            std::optional<Duration> lifetime = {},
                                            unsigned from = 1, std::string_view topic = "news") {
        return engine(from).publish(topic, sealed.payload, {lifetime, sealed.letter}, now());
    }
    void send(const host::SealedLetter& sealed, std::optional<Duration> lifetime = {},
              unsigned from = 1, std::string_view topic = "news") {
        REQUIRE(try_send(sealed, lifetime, from, topic));
        run_for(300ms);
    }
    // Each payload, with a mark if it was sealed.
    Texts replayed(unsigned number) {
        Texts texts;
        Cursor place = engine(number).begin_replay({std::nullopt, 1h}, now());
        for (std::size_t looks = 100;
             looks > 0 && engine(number).state_of(place) == ReplayState::readable;) {
            for (const Delivery& message : engine(number).replay(place, {}, looks).messages) {
                const bool is_sealed = message.letter != nullptr && message.letter->is_sealed;
                texts.push_back((is_sealed ? "sealed " : "") +
                                std::string(text_of(message.payload)));
            }
        }
        return texts;
    }
    bool has_on_disk(unsigned number, std::string_view text) {
        return std::ranges::any_of(engine(number).kept_records(), [&](const Bytes& record) {
            return text_of(record).find(text) != std::string_view::npos;
        });
    }
};

// Seals as the daemon's API does for recipients that open shared keys.
struct SharingSender {
    host::SealedLetter seal(host::Sealing sealing, std::string_view text, Instant now = {}) {
        sealing.shares_key = true;
        if (auto sealed = keys.seal(sealing, bytes_of(text))) return std::move(*sealed);
        ++keys_made;
        host::SealedLetter first = sealed_by(sealing, text);
        keys.adopt(sealing, first, now);
        return first;
    }

    host::SharedKeys keys;
    std::size_t keys_made = 0;
};

TEST_CASE("1,000 sealed messages take one key exchange and a few signatures", "[sealed]") {
    SealedLan lan(4);
    SharingSender sender;
    opener(1).signatures = opener(2).unwrapped = opener(4).unwrapped = 0;
    Texts texts;
    Texts marked;
    std::set<Bytes> nonces;
    for (int i = 0; i < 1000; ++i) {
        host::Sealing sealing = sealing_for({3, 2});
        sealing.topic = i % 100 == 0 ? "alarms" : "news";
        marked.push_back("sealed " + texts.emplace_back(std::to_string(i)));
        const host::SealedLetter sealed = sender.seal(sealing, texts.back());
        nonces.emplace(sealed.payload.begin() + 1, sealed.payload.begin() + 9);
        const PublishOptions options{.lifetime = {}, .letter = sealed.letter, .program = 1};
        REQUIRE(lan.engine(1).publish(sealing.topic, sealed.payload, options, lan.now()));
    }
    lan.run_for(1s);
    CHECK(lan.replayed(2) == marked);
    CHECK(lan.replayed(2) == marked);  // a second reader
    CHECK(lan.payloads(2) == texts);
    CHECK(lan.payloads(3) == texts);
    CHECK(lan.payloads(4).empty());
    CHECK(nonces.size() == 1000);
    CHECK(sender.keys_made == 1);
    CHECK(opener(1).signatures <= 10);
    CHECK(opener(2).unwrapped == 1);
    CHECK(opener(4).unwrapped == 0);

    // As a backlog stores a batch.
    const crypto::Uid uid = lan.put(2).deliveries.front().facts.id.uid;
    const auto stored = lan.engine(2).open_batch(lan.engine(2).export_batch(uid).value(), nullptr);
    REQUIRE(stored->is_readable);
    REQUIRE(stored->messages.size() > 1);
    for (const Delivery& one : stored->messages) CHECK(text_of(one.payload) == texts[one.id.index]);
    CHECK(opener(2).unwrapped == 1);
}

TEST_CASE("1,000 sealed requests on a direct link share a key and signatures", "[sealed]") {
    SealedLan lan(2);
    SharingSender sender;
    Letter question;
    question.kind = Letter::Kind::question;
    question.patience_ms = 5'000;
    const std::array to{opener(2).id()};
    const auto ask = [&](const host::SealedLetter& sealed) {
        REQUIRE(lan.engine(1).publish("news", sealed.payload, {5s, sealed.letter, 0, {}, to},
                                      lan.now()));
    };
    ask(sealed_by(sealing_for({2}, question), "opens the link"));
    lan.run_for(1s);
    opener(1).signatures = opener(2).unwrapped = 0;
    for (int i = 0; i < 1000; ++i) {
        ask(sender.seal(sealing_for({2}, question), "shared"));
        if (i == 500) ask(sealed_by(sealing_for({2}, question), "with a key of its own"));
    }
    lan.run_for(1s);
    REQUIRE(lan.payloads(2).size() == 1002);
    CHECK(lan.put(2).deliveries.back().facts.is_direct);
    CHECK(opener(1).signatures <= 50);
    CHECK(opener(2).unwrapped == 2);
}

TEST_CASE("a sealed message with its own key costs no key exchange for each reader", "[sealed]") {
    const auto lifetime = GENERATE(Duration(1min), Duration(2h));
    SealedLan lan(2);
    opener(2).unwrapped = 0;
    lan.send(sealed_by(sealing_for({2}), "one"), lifetime);
    lan.send(sealed_by(sealing_for({2}), "two"), lifetime);
    for (int reader = 0; reader < 3; ++reader)
        CHECK(lan.replayed(2) == Texts{"sealed one", "sealed two"});
    CHECK(opener(2).unwrapped == 2);
}

TEST_CASE("a shared key is for one list of whole keys, and for a short time", "[sealed]") {
    SharingSender sender;
    const auto head_for = [&](const host::Sealing& sealing) {
        return sender.seal(sealing, "").letter.shared_head;
    };
    const Bytes head = head_for(sealing_for({2, 3}));
    CHECK(head_for(sealing_for({2, 3})) == head);
    CHECK_FALSE(sender.keys.seal(sealing_for({2, 3}), {}));  // it is not to share a key
    host::Sealing alike = sealing_for({2});
    head_for(alike);
    alike.recipients.push_back(keys_like(opener(3).id(), 1).front());
    CHECK(head_for(alike) != head);
    CHECK(sender.keys_made == 3);

    REQUIRE(sender.keys.next_deadline() == Instant() + host::SharedKeys::kLifetime);
    sender.keys.expire(Instant() + host::SharedKeys::kLifetime);
    CHECK_FALSE(sender.keys.next_deadline());
    const Bytes next = head_for(sealing_for({2, 3}));
    CHECK(next != head);

    host::Sealing many = sealing_for({});
    while (many.recipients.size() < host::SharedKeys::kRecipientsMax)
        many.recipients.push_back(crypto::Ed25519Signer(crypto::random_secret()).id());
    for (std::size_t slots = 0; slots < host::SharedKeys::kSlotsMax;) {
        std::ranges::next_permutation(many.recipients);
        head_for(many);
        slots += many.recipients.size();
    }
    CHECK(head_for(sealing_for({2, 3})) != next);
}

TEST_CASE("a host remembers a bounded number of slots, also those that fail", "[sealed]") {
    const crypto::UnwrapCache cache(&opener(2));
    opener(2).unwrapped = 0;
    const auto unwrap = [&](std::size_t number) {
        CHECK_FALSE(cache.unwrap_key(bytes_of(std::to_string(number))));
    };
    for (std::size_t i = 0; i <= crypto::UnwrapCache::kSlotsMax; ++i) unwrap(i);
    unwrap(1);
    CHECK(opener(2).unwrapped == crypto::UnwrapCache::kSlotsMax + 1);
    unwrap(0);
    CHECK(opener(2).unwrapped == crypto::UnwrapCache::kSlotsMax + 2);
}

TEST_CASE("a message with a shared key opens only unchanged and where it belongs", "[sealed]") {
    SealedLan lan(3);
    SharingSender sender;
    const host::SealedLetter genuine = sender.seal(sealing_for({2, 3}), "secret");
    std::uint64_t refused = 0;
    const auto is_refused = [&](const host::SealedLetter& sealed, unsigned from = 1,
                                std::string_view topic = "news") {
        lan.send(sealed, {}, from, topic);
        return lan.payloads(2).empty() && lan.counted(2, Counter::refused_sealed) == ++refused;
    };
    CHECK(is_refused(genuine, 3));  // another member signs it as its own
    CHECK(is_refused(genuine, 1, "other"));
    for (std::size_t at = 1; at < genuine.payload.size(); ++at) {
        host::SealedLetter changed = genuine;
        changed.payload[at] ^= 1U;
        CHECK(is_refused(changed));
        changed.payload = Bytes(genuine.payload.data(), genuine.payload.data() + at);
        CHECK(is_refused(changed));
    }
    for (const std::size_t at : {0U, 1U, 33U, 112U}) {  // the version, the check and its slot
        host::SealedLetter changed = genuine;
        changed.letter.shared_head.at(at) ^= 1U;
        CHECK(is_refused(changed));
    }
    CHECK(lan.try_send(genuine, 2h).error() == refusals::kNotSealed);
    lan.send(genuine);
    CHECK(lan.payloads(2) == Texts{"secret"});
}

TEST_CASE("a sealed message is delivered and replayed on its recipients alone", "[sealed]") {
    const auto lifetime = GENERATE(Duration(1min), Duration(2h));
    const std::string text = GENERATE(std::string(), std::string(40'000, 'm'));
    SealedLan lan(4);
    Letter letter;
    letter.user = "ann";
    letter.to = {"ignored=yes"};
    lan.send(sealed_by(sealing_for({3, 2}, letter), text), lifetime);
    lan.run_for(3s);
    for (const unsigned number : {2U, 3U}) {
        REQUIRE(lan.payloads(number) == Texts{text});
        const Letter& got = lan.put(number).deliveries[0].letter.value();
        CHECK(got.is_sealed);
        CHECK(got.user == "ann");
        CHECK(got.to == Texts{crypto::to_text(opener(number).id())});
        CHECK(lan.replayed(number) == Texts{"sealed " + text});
    }
    for (const unsigned number : {1U, 4U}) {
        CHECK(lan.payloads(number).empty());
        CHECK(lan.replayed(number).empty());
        CHECK(lan.counted(number, Counter::refused_sealed) == 0);
    }
}

TEST_CASE("a sealed question gets a sealed answer, by the short way and the long one", "[sealed]") {
    SealedLan lan(3);
    Letter question;
    question.kind = Letter::Kind::question;
    question.patience_ms = 5'000;
    lan.send(sealed_by(sealing_for({2}, question), "who?"));
    REQUIRE(lan.payloads(2) == Texts{"who?"});
    CHECK(lan.put(2).deliveries[0].letter.value().patience_ms == 5'000);

    host::Sealing sealing = sealing_for({1}, answer_letter(1, lan.put(2).deliveries[0].facts.id));
    sealing.publisher = opener(2).id();
    sealing.topic = "";
    host::SealedLetter answer = sealed_by(sealing, "me");
    lan.send(answer, {}, 2, "");
    answer.letter.is_again = true;
    lan.send(answer, {}, 2, "");
    REQUIRE(lan.payloads(1) == Texts{"me", "me"});
    for (const auto& delivery : lan.put(1).deliveries) CHECK(delivery.letter.value().is_sealed);
    CHECK(lan.payloads(3).empty());

    for (const bool is_again : {false, true}) {
        host::SealedLetter moved = answer;
        moved.letter.is_again = is_again;
        if (is_again) ++moved.letter.question.uid.bytes[0];
        if (!is_again) ++moved.letter.question.index;
        lan.send(moved, {}, 2, "");
    }
    CHECK(lan.payloads(1).size() == 2);
    CHECK(lan.counted(1, Counter::refused_sealed) == 2);
}

TEST_CASE("a sealed message with any field changed is refused and counted", "[sealed]") {
    const auto lifetime = GENERATE(Duration(1min), Duration(2h));
    SealedLan lan(3);
    const host::SealedLetter genuine = sealed_by(sealing_for({2, 3}), "secret");
    std::uint64_t refused = 0;
    const auto is_refused = [&](const host::SealedLetter& sealed, unsigned from = 1,
                                std::string_view topic = "news") {
        lan.send(sealed, lifetime, from, topic);
        return lan.payloads(2).empty() && lan.counted(2, Counter::refused_sealed) == ++refused;
    };
    CHECK(is_refused(genuine, 3));  // another member signs it as its own
    CHECK(is_refused(genuine, 1, "other"));

    host::Sealing elsewhere = sealing_for({2, 3});
    elsewhere.network = ground::make_network({1}, 2).id;
    CHECK(is_refused(sealed_by(elsewhere, "secret")));

    Letter question;
    question.kind = Letter::Kind::question;
    host::SealedLetter changed = sealed_by(sealing_for({2, 3}, question), "secret");
    changed.letter.kind = Letter::Kind::message;
    CHECK(is_refused(changed));

    changed = genuine;
    ++changed.letter.recipients[1];
    CHECK(is_refused(changed));
    changed.letter.recipients.pop_back();
    CHECK(is_refused(changed));

    // The check, its own slot, the other's slot, the ciphertext and the tag.
    for (const std::size_t at : {1U, 33U, 112U, 113U, 193U, 214U}) {
        changed = genuine;
        changed.payload.at(at) ^= 1U;
        CHECK(is_refused(changed));
    }
    lan.engine(2).set_tags({{"judge", "again"}});
    lan.run_for(3s);
    CHECK(lan.counted(2, Counter::refused_sealed) == refused);
    for (const ListedKept& listed : lan.engine(1).kept(lan.now()))
        CHECK_FALSE(lan.engine(1).receipt_of(opener(2).id())(*listed.message));

    lan.send(genuine, lifetime);
    CHECK(lan.replayed(2) == Texts{"sealed secret"});
}

TEST_CASE("no byte of a sealed payload can be changed, cut or added", "[sealed]") {
    const host::Sealing sealing = sealing_for({2, 3});
    const host::SealedLetter sealed = sealed_by(sealing, "secret");
    const SealedContext context{sealing.network, sealing.publisher, "news", sealed.letter};
    REQUIRE(open_sealed(context, sealed.payload, opener(3)));
    CHECK_FALSE(open_sealed(context, sealed.payload, opener(4)));
    for (std::size_t at = 0; at < sealed.payload.size(); ++at) {
        Bytes changed = sealed.payload;
        changed[at] ^= 0x80U;
        CHECK_FALSE(open_sealed(context, changed, opener(3)));
        CHECK_FALSE(open_sealed(context, ByteView(sealed.payload).first(at), opener(3)));
    }
    Bytes longer = sealed.payload;
    longer.push_back(0);
    CHECK_FALSE(open_sealed(context, longer, opener(3)));
    CHECK(sealed_by(sealing, "secret").payload != sealed.payload);
}

TEST_CASE("a kept message stays sealed on disk until a late recipient opens it", "[sealed]") {
    SealedLan lan(2);
    lan.send(sealed_by(sealing_for({3, 4}), "the marker"), 24h);
    lan.publish(1, "for all to see", {24h});
    lan.run_for(3s);
    const auto first_kept = [&](unsigned at) -> const KeptMessage& {
        return *lan.engine(at).kept(lan.now()).at(0).message;
    };
    CHECK(is_for({opener(3).id(), {}, {}}, first_kept(2).letter));
    CHECK_FALSE(is_for({opener(2).id(), {}, {}}, first_kept(2).letter));
    CHECK_FALSE(lan.engine(2).open_kept(first_kept(2)));
    CHECK_FALSE(lan.engine(1).receipt_of(opener(3).id())(first_kept(1)));

    lan.join(3);
    lan.run_for(5s);
    CHECK(lan.payloads(3) == Texts{"the marker", "for all to see"});
    CHECK(text_of(lan.engine(3).open_kept(first_kept(3)).value()) == "the marker");
    CHECK(lan.engine(1).receipt_of(opener(3).id())(first_kept(1)));
    for (const unsigned number : {1U, 2U, 3U}) {
        CHECK(lan.has_on_disk(number, "for all to see"));
        CHECK_FALSE(lan.has_on_disk(number, "the marker"));
    }

    SECTION("also from records that it stored without delivering") {
        const KeptRecords records = lan.engine(2).kept_records();
        lan.join(
            4, [&](EngineSetup& setup) { setup.kept = records; }, false);
        lan.run_for(10s);
        CHECK(lan.payloads(4) == Texts{"the marker"});
    }
    SECTION("and is replayed after a restart, unless the identity is another") {
        const KeptRecords records = lan.engine(3).kept_records();
        lan.remove(3);
        for (const unsigned number : {3U, 5U})
            lan.join(
                number, [&](EngineSetup& setup) { setup.kept = records; }, false);
        lan.run_for(10s);
        CHECK(lan.payloads(3).empty());
        CHECK(lan.replayed(3) == Texts{"sealed the marker", "for all to see"});
        CHECK(lan.replayed(5) == Texts{"for all to see"});
    }
}

TEST_CASE("messages published together reach only their own recipients", "[sealed]") {
    SealedLan lan(3);
    Letter plain;
    plain.to = {crypto::to_text(opener(2).id())};
    for (const char* text : {"a", "b", "c"}) {
        REQUIRE(lan.try_send(sealed_by(sealing_for({2}), text)));
        REQUIRE(lan.try_send(sealed_by(sealing_for({3}), std::string(text) + "3")));
    }
    lan.publish(1, "plain", {1min, plain});
    lan.run_for(1s);
    CHECK(lan.replayed(2) == Texts{"sealed a", "sealed b", "sealed c", "plain"});
    CHECK(lan.payloads(3) == Texts{"a3", "b3", "c3"});
}

TEST_CASE("a delivery keeps its own letter while others are opened", "[sealed]") {
    SealedLan lan(1);
    Letter plain;
    plain.to = {crypto::to_text(opener(1).id())};
    lan.send(sealed_by(sealing_for({1}), "secret"));
    lan.publish(1, "plain", {1min, plain});
    const Outputs outputs = lan.engine(1).handle_timeout(lan.now());
    REQUIRE(outputs.deliveries.size() == 1);

    Cursor place = lan.engine(1).begin_replay({std::nullopt, 1h}, lan.now());
    std::size_t looks = 10;
    const auto step = lan.engine(1).replay(place, {}, looks);
    REQUIRE(step.messages.size() == 1);
    CHECK(step.messages[0].letter->is_sealed);
    CHECK(*outputs.deliveries[0].letter == plain);
}

TEST_CASE("a leaf is sent the sealed messages that are for it, and no others", "[sealed]") {
    SealedLan lan(2);
    lan.join(3, [](EngineSetup& setup) { setup.config.flood.leaf = true; });
    lan.run_for(5s);
    const std::string text(20'000, 'x');
    const std::uint64_t before = lan.counted(3, Counter::bytes_received);
    lan.send(sealed_by(sealing_for({2}), text));
    lan.run_for(3s);
    CHECK(lan.payloads(2) == Texts{text});
    CHECK(lan.counted(3, Counter::bytes_received) - before < text.size() / 4);
    lan.send(sealed_by(sealing_for({2, 3}), text));
    lan.send(sealed_by(sealing_for({3}), "short"));
    lan.run_for(3s);
    CHECK(lan.payloads(3) == Texts{text, "short"});
    CHECK(lan.counted(3, Counter::batches_missed) == 0);
}

TEST_CASE("keys that begin alike cost no recipient its message", "[sealed]") {
    SealedLan lan(2);
    host::Sealing sealing = sealing_for({});
    sealing.recipients = keys_like(opener(2).id(), kSealedTriesMax - 1);
    sealing.recipients.push_back(opener(2).id());
    host::SealedLetter sealed = sealed_by(sealing, "last slot");
    lan.send(sealed);
    CHECK(lan.payloads(2) == Texts{"last slot"});

    sealing.recipients = keys_like(opener(2).id(), kSealedTriesMax + 1);
    CHECK(host::seal_letter(sealing, {}).error() == refusals::kRecipientsAlike);

    sealed.letter.recipients.assign(100, first_bytes_of(opener(2).id()));
    sealed.payload.resize(crypto::sealed_size(0, 100));
    crypto::Random().fill(MutableBytes(sealed.payload).subspan(1));  // no two slots are alike
    opener(2).unwrapped = 0;
    lan.send(sealed);
    CHECK(opener(2).unwrapped == kSealedTriesMax);
    CHECK(lan.counted(2, Counter::refused_sealed) == 1);
}

TEST_CASE("the limits of a sealed message include what sealing adds", "[sealed]") {
    SealedLan lan(2);
    lan.checks_invariants = false;
    host::Sealing sealing = sealing_for({2});
    REQUIRE(sealed_overhead(1) == 49 + 88);  // as the refusals say
    std::string text(wire::kPayloadSizeMax - sealed_overhead(1), 'x');
    lan.send(sealed_by(sealing, text));
    CHECK(lan.run_until([&] { return lan.put(2).deliveries.size() == 1; }));
    CHECK(host::seal_letter(sealing, bytes_of(text + "x")).error() == refusals::kSealedTooLarge);

    for (unsigned i = 1; i < kSealedRecipientsMax; ++i)
        sealing.recipients.push_back(crypto::Ed25519Signer(crypto::random_secret()).id());
    sealing.topic = std::string(255, 't');
    sealing.letter.user = std::string(kUserSizeMax, 'u');
    text.resize(KeptMessage::kPayloadSizeMax - sealed_overhead(kSealedRecipientsMax));
    CHECK(text.size() == 3'887);
    host::SealedLetter sealed = sealed_by(sealing, text);
    lan.send(sealed, 2h, 1, sealing.topic);
    lan.send(sealed, 1min, 1, sealing.topic);
    CHECK(lan.run_until([&] { return lan.put(2).deliveries.size() == 3; }));
    CHECK(lan.payloads(2).back() == text);
    sealed.payload.push_back(0);
    CHECK(lan.try_send(sealed, 2h).error() == refusals::kSealedKeptTooLarge);

    sealing.recipients.push_back(opener(3).id());
    CHECK(host::seal_letter(sealing, {}).error() == refusals::kBadRecipientCount);
    CHECK(host::seal_letter(sealing_for({}), {}).error() == refusals::kBadRecipientCount);
}

TEST_CASE("nothing is sent for a key that is no point, or in plain text as sealed", "[sealed]") {
    host::Sealing sealing = sealing_for({2});
    sealing.recipients.emplace_back();  // all zeros: of small order
    CHECK(host::seal_letter(sealing, {}).error() == refusals::kBadRecipientKey);

    SealedLan lan(1);
    host::SealedLetter plain = sealed_by(sealing_for({1}), "");
    plain.payload.assign(500, 'x');
    CHECK(lan.try_send(plain).error() == refusals::kNotSealed);
}

TEST_CASE("only the flag together with the one word makes a letter sealed", "[sealed]") {
    Letter letter = sealed_by(sealing_for({2}), "").letter;
    Bytes bytes = encode_letter(letter);
    CHECK(decode_letter(bytes) == letter);
    // What a release without sealing reads.
    const Letter older = decode_letter(ByteView(bytes).first(6 + 8)).value();
    CHECK(older.to == Texts{"!sealed"});
    CHECK_FALSE(older.is_sealed);
    CHECK_FALSE(is_for({opener(2).id(), {}, {}}, older));
    for (std::size_t size = 6 + 8; size < bytes.size(); ++size)
        CHECK_FALSE(
            is_for({opener(2).id(), {}, {}}, decode_letter(ByteView(bytes).first(size)).value()));
    bytes[7] = '@';
    CHECK_FALSE(decode_letter(bytes).value().is_sealed);
}

TEST_CASE("a letter names its user within bounds, and stands if the name is bad", "[letter]") {
    const auto arrives_as = [](const std::string& user) {
        Letter letter;
        letter.user = user;
        return decode_letter(encode_letter(letter)).value().user;
    };
    CHECK(arrives_as("j\xc3\xbcrgen@example.org") == "j\xc3\xbcrgen@example.org");
    CHECK(arrives_as("a\nb\xff") == "a?b?");
    CHECK(arrives_as(std::string(300, 'u')) == std::string(kUserSizeMax, 'u'));
    Letter letter;
    letter.user = "ann";
    Bytes bytes = encode_letter(letter);
    bytes.back() = '\n';
    CHECK(decode_letter(bytes) == Letter{});
}

TEST_CASE("the features of a presence take the place of an address", "[sealed]") {
    SealedLan lan(2);
    for (const MemberSnapshot& member : lan.engine(1).snapshot(lan.now()).members)
        CHECK(member.addresses.size() == 1);
    Presence presence;
    presence.addresses.assign(kAddressesMax, ground::place(1));
    CHECK(decode_presence(encode_presence(presence)).value().features == 0);
    presence.features = kFeaturesAlways;
    const Bytes body = encode_presence(presence);
    presence.addresses.pop_back();
    CHECK(decode_presence(body) == presence);
}

}  // namespace
}  // namespace hearsay::gossip
