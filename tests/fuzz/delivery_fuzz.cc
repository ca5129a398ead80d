#include "base/insist.h"
#include "daemon/gossip/messages/flow/congestion.h"
#include "daemon/gossip/messages/publish/mixing.h"
#include "daemon/gossip/messages/repair/start_queries.h"
#include "daemon/gossip/overlay/sites.h"
#include "daemon/gossip/statements/membership/failure_reports.h"
#include "daemon/gossip/statements/sync/member_catalog.h"
#include "daemon/gossip/statements/sync/sync_state.h"
#include "tests/fuzz/program.h"
#include "tests/unit/daemon/gossip/stage.h"

// A hub and a leaf that send any heads, inquiries, listings, checkpoints, start queries, filters,
// notices, failure reports and routes, whole or damaged. Whatever they say, a genuine message is
// delivered exactly once, nobody has failed, and what is sent back decodes.
namespace hearsay::gossip::ground {
namespace {

class Neighbours {
public:
    explicit Neighbours(ByteView bytes) : program_(bytes) {
        stage_.core.config.flood.leaf = program_.coin();
        stage_.add_member(4);
        stage_.add_link(2).set_extras_read(wire::kExtrasRead);
        stage_.add_link(3, after(0s), true);
        sync_.begin(
            {}, true, [](const crypto::NodeId&) { return false; }, kStart);
    }

    void run() {
        for (int step = 0; step < 100 && !program_.is_over(); ++step) {
            act(stage_.link(program_.coin() ? 2 : 3), kStart + elapsed_);
            stage_.check_invariants();
        }
        INSIST(stage_.membership.failed_count() == 0);
        INSIST(stage_.put.deliveries.size() == received_.size());
        for (const unsigned number : {2U, 3U})
            for (const auto& [extra, bytes] : stage_.far.at(number).extras()) {
                INSIST(extra != wire::Extra::heads || decode_heads(bytes));
                INSIST(extra != wire::Extra::inquiry || decode_inquiry(bytes));
                INSIST(extra != wire::Extra::listing || decode_listing(bytes));
                INSIST(extra != wire::Extra::catalog_page || CatalogPage::decode(bytes));
                INSIST(extra != wire::Extra::checkpoint || decode_checkpoint(bytes));
                INSIST(extra != wire::Extra::start_query || decode_start_query(bytes));
            }
    }

private:
    std::uint64_t any_number() {
        const std::uint64_t value = program_.byte();
        return value < 250 ? value % 32 : UINT64_MAX - (255 - value);
    }
    std::uint32_t any_id() { return program_.byte() % 4U; }
    std::uint32_t any_amount() { return static_cast<std::uint32_t>(any_number() * 1000); }
    Bytes damaged(Bytes bytes) {
        const unsigned how = program_.byte() % 8U;
        if (how == 0) bytes[program_.below(bytes.size())] ^= program_.byte();
        if (how == 1) bytes.resize(program_.below(bytes.size() + 8));
        return bytes;
    }

    void act(Link& from, Instant now) {
        switch (program_.below(15)) {
            case 0: {
                const std::array heads{Head{stream_, any_number(), any_amount()}};
                if (const auto read = decode_heads(damaged(encode_heads(heads))))
                    stage_.inventory.handle_heads(from, *read, now);
                return;
            }
            case 1: {
                const Inquiry inquiry{stream_, any_id(), {any_number(), any_number()}};
                if (const auto read = decode_inquiry(damaged(encode_inquiry(inquiry))))
                    stage_.inventory.handle_inquiry(from, *read, now);
                return;
            }
            case 2: {
                Listing listing{stream_, any_id(), any_id()};
                for (std::uint32_t runs = 1 + any_id(); runs > 0; --runs)
                    listing.append(static_cast<Listing::State>(any_id()), {any_id(), any_number()});
                if (const auto read = decode_listing(damaged(encode_listing(listing))))
                    stage_.gaps.handle_listing(from, *read, now);
                return;
            }
            case 3: {
                const Filter filter{
                    any_id(),        program_.coin(), {program_.coin() ? "n*" : "x"},
                    program_.coin(), program_.coin(), program_.coin()};
                stage_.core.config.flood.topics = filter.topics;
                if (const auto read = decode_filter(damaged(encode_filter(filter))))
                    stage_.filters.handle_filter(from, *read, now);
                return;
            }
            case 4: {
                const CongestionNotice notice{node_of(any_id()), {},           node_of(any_id()),
                                              any_amount(),      any_amount(), any_amount()};
                if (const auto read = decode_notice(damaged(encode_notice(notice))))
                    congestion_.handle_notice(from, *read, now);
                INSIST(!throttle_.waits_for(now + Throttle::kHoldMax + Throttle::kPacedFor));
                return;
            }
            case 5: return receive(std::max<std::uint64_t>(any_number(), 1));
            case 6: return report_failures(from, now);
            case 7:
                sites_.handle_routes(from, damaged(Bytes(4 + 10 * any_number() % 200, 1)));
                return sites_.plan();
            case 8: {
                const MixingNotice notice{node_of(1 + any_id()), {}, program_.byte(), {"n*", "x"}};
                if (const auto read = decode_mixing_notice(damaged(encode_mixing_notice(notice))))
                    mixing_.handle_notice(*read, now);
                INSIST(mixing_.group_of({"news", 0, {}}).has_value());
                return mixing_.handle_timeout(now);
            }
            case 9: {
                const RequestNumbers numbers{
                    {stream_.publisher, stream_.epoch | wire::kLetterEpoch},
                    {{any_number(), any_number()}}};
                if (const auto read =
                        decode_request_numbers(damaged(encode_request_numbers(numbers))))
                    stage_.inventory.handle_request_numbers({stream_, read->ranges});
                return;
            }
            case 10:
                return exchange_checkpoints(from, now);
            case 11:
                return query_start(from, now);
            default: return pass_time();
        }
    }

    void exchange_checkpoints(Link& from, Instant now) {
        Checkpoint checkpoint{stream_, any_id(), any_number()};
        checkpoint.topics.described.add({any_id(), any_number()});
        for (std::uint32_t left = 7 * any_id(); left > 0; --left) {
            StreamTopics::Class& one = checkpoint.topics.classes.emplace_back();
            for (std::uint32_t i = 1 + any_id(); i > 0; --i) one.pattern += "ab/*"[any_id()];
            one.numbers.add(1 + any_number() % 32);
        }
        if (const auto read = decode_checkpoint(damaged(encode_checkpoint(checkpoint)))) {
            stage_.gaps.handle_checkpoint(from, *read);
            StreamTopics().merge(read->topics);  // the id seldom fits an inquiry
        }
        const CheckpointRequest request{{stream_, 1, {any_id(), any_number()}},
                                        1ms * any_amount(),
                                        microseconds(now) - any_number()};
        if (const auto read =
                decode_checkpoint_request(damaged(encode_checkpoint_request(request))))
            stage_.inventory.handle_checkpoint_request(from, *read, now);
    }

    void query_start(Link& from, Instant now) {
        const StartQuery query{.stream = {node_of(1 + program_.byte() % 5U), kEpoch},
                               .number = any_number(),
                               .origin = {node_of(1 + any_id()), kEpoch},
                               .age = 1ms * any_amount(),
                               .is_reply = program_.coin(),
                               .path = Bytes(program_.byte() % 66U, 0)};
        if (const auto read = decode_start_query(damaged(encode_start_query(query))))
            start_queries_.handle_query(from, *read, now);
    }

    void report_failures(Link& from, Instant now) {
        const Bytes failure = encode_suspect({node_of(1 + any_id()), any_number(), any_number()});
        reports_.handle_extra(from, wire::Extra::failures, damaged(failure), now);
        reports_.handle_extra(from, wire::Extra::living_digest, damaged(Bytes(9, 1)), now);
        reports_.handle_extra(from, wire::Extra::living_buckets, damaged(Bytes(512, 1)), now);
        exchange_catalogs(from, after(elapsed_));
    }

    void exchange_catalogs(Link& from, Now now) {
        const auto catalog = static_cast<std::uint8_t>(any_id());
        const CatalogRequest request{catalog, any_id(), any_number(), any_number()};
        const CatalogEntry entry{any_number(), any_number()};
        const CatalogPage page{catalog, any_id(), std::vector(32 * std::size_t{any_id()}, entry)};
        sync_.handle_extra(from, wire::Extra::sync_levels, damaged(Bytes(5, program_.byte())), now);
        sync_.handle_extra(from, wire::Extra::catalog_request, damaged(request.encode()), now);
        sync_.handle_extra(from, wire::Extra::catalog_page, damaged(page.encode()), now);
        sync_.handle_timeout(now);
    }

    void receive(std::uint64_t seq) {
        const Batch batch = Author(5).message(seq, "x", {.lifetime_ms = 3'600'000});
        stage_.receive_and_check(2, batch.chunk(), after(elapsed_));
        received_.insert(seq);
    }

    void pass_time() {
        elapsed_ += 50ms * program_.byte();
        const Now now = after(elapsed_);
        stage_.intake.handle_timeout(now.monotonic);
        stage_.filters.handle_timeout(now.monotonic);
        stage_.inventory.handle_timeout(now.monotonic);
        stage_.gaps.handle_timeout(now.monotonic);
        reports_.handle_timeout(now.monotonic);
        stage_.repair.handle_timeout(now.monotonic);
        stage_.flush_to(2, now);
        stage_.flush_to(3, now);
    }

    fuzz::Program program_;
    Stage stage_;
    Throttle throttle_{stage_.core};
    Congestion congestion_{stage_.core,    stage_.links, stage_.store,       stage_.tree,
                           stage_.filters, throttle_,    stage_.backpressure};
    Mixing mixing_{stage_.core, stage_.links, stage_.membership, stage_.keeping};
    FailureReports reports_{stage_.core, stage_.links, stage_.membership};
    MemberCatalog members_{stage_.core, stage_.records, stage_.membership, stage_.keeping};
    SyncState sync_{stage_.core,
                    stage_.links,
                    stage_.membership,
                    {&members_, &stage_.keeping, &members_, &stage_.kept}};
    Sites sites_{stage_.core, stage_.links, stage_.membership};
    StartQueries start_queries_{stage_.core, stage_.parts(), stage_.deliverer, kStart};
    StreamKey stream_{node_of(5), kEpoch};
    std::set<std::uint64_t> received_;
    Duration elapsed_{};
};

}  // namespace
}  // namespace hearsay::gossip::ground

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::gossip::ground::Neighbours({data, size}).run();
    return 0;
}
