// Any bytes from a local client. Goals: no crash; the quick reader of publish lines agrees with the
// library; how the bytes are cut into reads changes nothing; memory stays within its bound;
// whatever is asked of channels, what is sent back is whole lines and frames.
#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>

#include "base/insist.h"
#include "daemon/api/conversation.h"
#include "tests/unit/daemon/api/fake.h"
#include "tests/unit/daemon/api/pending.h"
#include "wire/limits.h"

using namespace hearsay;
using host::ApiReader;
using host::Conversation;

namespace {

void compare_parsers(std::string_view line) {
    host::ApiRequest fast;
    if (!host::parse_api_request_fast(line, host::api_operations(), fast)) return;
    host::ApiRequest slow;
    INSIST(!host::parse_api_request_slow(line, host::api_operations(), slow));
    INSIST(fast == slow);
}

// One number for all that a reader makes of its input.
class Digest {
public:
    void add(std::string_view text) {
        for (const char c : text) add(static_cast<unsigned char>(c));
        add(text.size());
    }
    void add(std::uint64_t value) { sum_ = (sum_ ^ value) * 0x100000001b3; }
    bool operator==(const Digest&) const = default;

private:
    std::uint64_t sum_ = 0xcbf29ce484222325;
};

void drain(ApiReader& reader, Digest& digest) {
    while (true) {
        const ApiReader::Step step = reader.next();
        if (step == ApiReader::Step::nothing) return;
        digest.add(static_cast<std::uint64_t>(step));
        if (step == ApiReader::Step::request) {
            digest.add(reader.request().id);
            digest.add(reader.request().op->name);
        } else if (step == ApiReader::Step::problem) {
            digest.add(reader.problem().code);
        } else {
            INSIST(reader.payload().size() <= wire::kPayloadSizeMax);
            digest.add(text_of(reader.payload()));
        }
    }
}

Digest read_in_pieces(std::string_view input, std::size_t piece) {
    ApiReader reader(host::api_operations());
    Digest digest;
    while (!input.empty()) {
        const std::string_view part = input.substr(0, piece);
        reader.feed(bytes_of(part));
        drain(reader, digest);
        INSIST(reader.buffered() <= wire::kPayloadSizeMax + host::kApiLineSizeMax + part.size());
        input.remove_prefix(part.size());
    }
    return digest;
}

// Each line is an object, and is followed by as many bytes as it says. So is what a frame holds.
void check_lines(std::string_view bytes) {
    while (!bytes.empty()) {
        const std::size_t end = bytes.find('\n');
        INSIST(end != bytes.npos);
        const nlohmann::json line = nlohmann::json::parse(bytes.substr(0, end));
        std::size_t size = line.value("size", std::size_t{0});
        for (const std::size_t one : line.value("sizes", std::vector<std::size_t>())) size += one;
        INSIST(end + size < bytes.size());
        if (line.value("event", "") == "data") check_lines(bytes.substr(end + 1, size));
        bytes.remove_prefix(end + 1 + size);
    }
}

// A scripted daemon serves the input, and delivers a message after each piece of it.
void serve_channels(std::string_view input) {
    constexpr std::size_t kPiece = 64;
    host::FakeTarget target;
    const auto nobody = [](const std::string&) { return std::nullopt; };
    host::ApiHub hub(target, {[] { return Now{}; }, 0, {nobody, nobody}});
    {
        Conversation conversation(hub, host::Peer{0, 0, {}});
        host::ApiBacklog& backlog = conversation.output().backlog();
        for (std::size_t at = 0; at < input.size(); at += kPiece) {
            if (conversation.wants_input())
                conversation.receive(bytes_of(input.substr(at, kPiece)));
            target.store(host::delivery("t", std::string(400, 'x')));
            hub.serve_letters();
            hub.messaging().end_turn();
            conversation.flush();
            INSIST(backlog.load() == backlog.size());
            check_lines(pending_text(backlog));
            backlog.consume(backlog.size());
            conversation.resume();
        }
    }
    INSIST(hub.channels_of(0) == 0 && hub.feed().polled().empty());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    compare_parsers(input.substr(0, input.find('\n')));
    const Digest whole = read_in_pieces(input, size + 1);
    INSIST(read_in_pieces(input, 1) == whole);
    INSIST(read_in_pieces(input, 7) == whole);
    if (input.find("channel.open") != input.npos) serve_channels(input);
    return 0;
}
