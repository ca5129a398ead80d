#include <cstdlib>

#include "crypto/ids.h"
#include "daemon/gossip/messages/batch/draft.h"
#include "daemon/gossip/statements/values/value_table.h"
#include "daemon/gossip/types/headers.h"
#include "daemon/gossip/types/letter.h"

// What members write beside plain messages: letters, values, and mixed bodies. Their signature is
// not looked at: whoever has a key may sign nonsense.
namespace hearsay::gossip {
namespace {

void require(bool holds) {
    if (!holds) std::abort();
}

void check_headers(ByteView bytes) {
    const Headers headers = decode_headers(bytes);
    const auto again = encode_headers(headers);
    require(again && (headers.empty() || std::ranges::equal(*again, bytes)));
}

// What is read says the same when it is written again.
void check_letter(ByteView bytes) {
    const auto letter = decode_letter(bytes);
    if (!letter) return;
    require(decode_letter(encode_letter(*letter)) == letter);
    check_headers(letter->headers);
    const std::vector<std::string> roles{"ops"};
    is_meant({crypto::NodeId{}, {}, roles}, letter->to);
}

// Its sections cover all payloads, no older host reads it, and it is the same when built again.
void check_mixed_body(ByteView bytes) {
    std::vector<ByteView> payloads;
    std::vector<Section> sections;
    std::uint64_t run_seq = 0;
    if (!split_mixed_body(bytes, payloads, sections, nullptr, &run_seq)) return;
    const auto build = [&] {
        Draft draft{std::string(sections.front().topic), 0, {}};
        for (const Section& section : sections) {
            require(section.begin == draft.sizes.size() && section.begin < section.end);
            Draft more{std::string(section.topic), 0, {}};
            for (std::size_t i = section.begin; i < section.end; ++i)
                more.add(payloads[i], section.headers);
            check_headers(section.headers);
            draft.add(more);
        }
        require(draft.sizes.size() == payloads.size());
        draft.run_seq = std::exchange(run_seq, 0);
        return draft.is_mixed() ? draft.build().body : Bytes();
    };
    const Bytes body = build();
    require(!split_body(bytes, payloads));
    require(body.empty() ||
            (split_mixed_body(body, payloads, sections, nullptr, &run_seq) && build() == body));
}

void check_value(ByteView bytes) {
    static ValueTable table;
    const auto value = SignedValue::parse(bytes);
    if (!value) return;
    const Bytes again = value->encode();
    require(std::equal(again.begin(), again.end(), bytes.begin(), bytes.end()));
    table.put(*value);
    require(table.find(value->says.host, value->says.key)->says == value->says);
    if (table.size() <= 1000) return;
    table.erase_if([](const Value&) { return true; });
    table = {};
}

}  // namespace
}  // namespace hearsay::gossip

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const hearsay::ByteView bytes(data + 1, size - 1);
    if (data[0] % 3 == 0)
        hearsay::gossip::check_letter(bytes);
    else if (data[0] % 3 == 2)
        hearsay::gossip::check_mixed_body(bytes);
    else
        hearsay::gossip::check_value(bytes);
    return 0;
}
