#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/settings/config.h"
#include "daemon/gossip/types/message_id.h"

namespace hearsay::gossip {

// So many leave 3,887 bytes of text in a kept message.
inline constexpr std::size_t kSealedRecipientsMax = 700;

// What travels beside the payloads of a batch of wire::Kind::letter: for whom they are, and of
// which question. Signed with them, so nobody on the way changes it; whoever gets it decides by it.
//
//     kind u8 | message and question: patience_ms u32 | count u8 | count x (size u8 | word)
//             | answer: asker[32] | uid[16] | index u32 | outcome u8 | is_again u8
//             | reminder: uid[16] | index u32 | count u8 | count x (first 8 bytes of a key)
//                         | 1 u8, if it is a cancellation
//
// Then, if any of it is needed, the tail:
//
//     flags u8 | user_size u8 | user | bit 0, sealed: count u16 | count x recipient u64
//                                    | bit 1, unless sealed: count u16 | count x more_hosts u64
//                                    | bit 2: count u16 | count x (key[32] | name_size u8 | name)
//                                    | bit 3: size u16 | headers
//                                    | of a sealed job: size u16 | job_headers
//                                    | bit 6: epoch u64
//                                    | bit 7: host u64 | session u64 | batch u32 | nonce u64
//                                    | bit 1, if it is sealed: shared_head
//     bit 4: is_for_one of a question, is_unstarted of an answer; bit 5: is_again of a question
//
// The tail can only add recipients to those of the words.
//
// The one word of a sealed message or question is "!sealed". It fits no host.
// What follows the tail is of a later version and ignored.
struct Letter {
    static constexpr std::size_t kWordsMax = 16;
    static constexpr std::size_t kWordSizeMax = 255;
    static constexpr std::size_t kSilentMax = 100;
    // 32 KiB and 24 KiB: with the words, a letter stays below the 64 KiB that its size field holds.
    static constexpr std::size_t kMoreHostsMax = 4096;
    static constexpr std::size_t kNamedMax = 256;

    enum class Kind : std::uint8_t { message = 1, question = 2, answer = 3, reminder = 4 };
    enum class Outcome : std::uint8_t {
        answered = 0,
        failed = 1,  // the payload says why
        nobody = 2,  // no program answers this there
    };

    struct Named {
        crypto::NodeId key;
        std::string name;
        bool operator==(const Named&) const = default;
    };

    // Of a question that is flooded because its direct link has broken: how it was first sent.
    struct Resent {
        std::uint64_t host = 0;     // first_bytes_of() the one recipient that this copy is for
        std::uint64_t session = 0;  // that host's number for the link
        std::uint32_t batch = 0;    // on that link; 0: it had not left yet
        std::uint64_t nonce = 0;    // from which its id follows
        bool operator==(const Resent&) const = default;
    };

    Kind kind = Kind::message;
    // "KEY=VALUE", "@ROLE" or a host's whole key; each fits some hosts, none: everybody.
    std::vector<std::string> to;
    std::uint32_t patience_ms = 0;  // of who asks
    crypto::NodeId asker;           // of an answer, as are:
    MessageId question;
    Outcome outcome{};
    bool is_again = false;  // it did not arrive the short way; or a question is asked again
    // Of a reminder, with the question: whose answer has not come.
    std::vector<std::uint64_t> silent;
    // The local account that the publisher says has sent it. For logs, never for a permission.
    std::string user;
    // The payload is encrypted for its recipients. In a Delivery it has been opened.
    bool is_sealed = false;
    // Of a sealed one: first_bytes_of() each recipient, in the order of the payload's slots.
    std::vector<std::uint64_t> recipients;
    // The head of a crypto::SharedKey for those recipients. With one, the letter may have many
    // payloads, each of which has its headers inside. Empty: the only payload has its own head.
    Bytes shared_head;
    // first_bytes_of() each host that found no room in `to`, ascending. Then `to` is not empty.
    std::vector<std::uint64_t> more_hosts;
    // Of a kept message: recipients that were given by name, which a reinstalled host keeps.
    std::vector<Named> named;
    // Encoded (headers.h), and sealed if the payload is. Messages that share a batch have theirs
    // in the body instead (PublishOptions), or under a shared key in their payloads.
    Bytes headers;
    // Of a sealed message: those of its headers that a queue's holders need, in the clear.
    Bytes job_headers;
    // Of a question: one answer is wanted, so it is handed to no second program.
    bool is_for_one = false;
    // Of an answer that has failed: no program has started on the question.
    bool is_unstarted = false;
    // Of a reminder: the asker has given up. Without `silent` it is for every host.
    bool is_cancel = false;
    // Of a question to one host: the epoch of that host as the asker knows it; 0: none is named.
    std::uint64_t epoch = 0;
    std::optional<Resent> resent;

    // A reminder of no question carries what daemons say about routes: routes/formats.h.
    bool is_about_routes() const { return kind == Kind::reminder && question.uid.is_zero(); }
    bool has_shared_key() const { return !shared_head.empty(); }
    // Whether one key exchange opens both letters.
    bool shares_key_with(const Letter& other) const {
        return has_shared_key() && shared_head == other.shared_head &&
               recipients == other.recipients;
    }
    // The bytes of its fields that may be long, for bounds.
    std::size_t bulk() const { return headers.size() + shared_head.size(); }
    // Of `named`; null: none has that name.
    const crypto::NodeId* key_named(std::string_view name) const;
    bool operator==(const Letter&) const = default;
};

// By which a reminder or a sealed letter names a host.
std::uint64_t first_bytes_of(const crypto::NodeId& host);
// How the text of that host's key begins.
std::string key_prefix_text(std::uint64_t first_bytes);

// The `to` of a sealed message or question, until it is opened.
const std::vector<std::string>& sealed_words();

// Precondition: within the bounds above.
Bytes encode_letter(const Letter& letter);
// The same into `out`, with what is left of its patience.
void encode_letter(const Letter& letter, std::uint32_t patience_ms, Bytes& out);
// nullopt: damaged, or of a kind that only later versions know.
std::optional<Letter> decode_letter(ByteView bytes);

// Whether an answer may need more than one chunk, and so cannot go back the way of its question.
bool is_long_answer(const Letter& letter, std::size_t payload_size);

// A host as the words of `to` see it.
struct Addressee {
    const crypto::NodeId& id;
    std::span<const config::Tag> tags;
    std::span<const std::string> roles;
};
bool is_meant(const Addressee& host, std::span<const std::string> to);
// The same for every kind of letter.
bool is_for(const Addressee& host, const Letter& letter);

}  // namespace hearsay::gossip
