#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>

#include "base/result.h"
#include "config/settings/config.h"
#include "crypto/network.h"
#include "crypto/session.h"
#include "crypto/signing.h"
#include "daemon/gossip/types/discovery_snapshot.h"
#include "daemon/gossip/types/inputs.h"
#include "daemon/gossip/types/keeping.h"
#include "daemon/gossip/types/outputs.h"
#include "daemon/gossip/types/portable_batch.h"
#include "daemon/gossip/types/replay.h"
#include "daemon/gossip/types/snapshot.h"
#include "daemon/gossip/types/sync.h"
#include "daemon/gossip/types/value.h"
#include "wire/codec.h"

namespace hearsay::gossip {

class RecordPool;  // daemon/gossip/statements/records.h

// What neighbours have said about offline hosts, and whom they want to hear of. Their list is the
// host's business, so the entries are opaque here.
struct RollNews {
    std::map<crypto::NodeId, std::uint64_t> wanted;  // since which day, by neighbour
    std::vector<Bytes> told;
};

struct EngineSetup {
    config::Gossip config;
    crypto::Network network;
    const crypto::Signer* signer = nullptr;    // these four outlive the engine
    const crypto::Sealer* sealer = nullptr;
    const crypto::Sealer* aes_sealer = nullptr;  // null: this processor is slow at AES
    KeepingSetup keeping;
    wire::CodecRegistry* codecs = nullptr;
    Self self;
    std::uint64_t epoch = 0;           // above any used before with this key
    std::uint64_t last_epoch = 0;      // of the run before this one; 0: not known
    Bytes values;                      // what save_values() returned; or empty
    KeptRecords kept;                  // all that take_kept_records() returned
    bool has_lost_kept = false;        // or only some
    Bytes saved;                       // what save() returned before a clean stop; or empty
    Bytes saved_deliveries;            // likewise
    Bytes saved_topics;                // likewise
    Bytes saved_progress;              // likewise
    Bytes questions;  // what take_questions_patch() built in the last run; or empty
    std::optional<std::uint64_t> roll_since_day;  // what each new neighbour is asked for
    bool is_first_start = false;       // nothing was ever delivered with this state
    // The hosts that were there before this start, and whether each has said goodbye.
    std::map<crypto::NodeId, bool> last_seen_hosts;
    bool expects_others = false;         // also if it has never met any
    std::uint64_t receive_buffer = UINT64_MAX;  // bytes, as the kernel has granted them
    std::optional<crypto::Secret> seed;  // to replay a run; without, links have forward secrecy
    RecordPool* record_pool = nullptr; // shared by engines of one process; outlives the engine
};

// The whole protocol as a function of its inputs: datagrams, commands, verdicts and time in;
// datagrams, signature checks, deliveries and events out. No sockets, clock, threads or entropy,
// so any run replays from its inputs. One thread, no locks, bounded memory.
//
// How to drive it: call handle_*; act on all of the Outputs before the next call; call
// handle_timeout() when next_deadline() has come. Sending is deferred to handle_timeout(), with
// the deadline set to now: a host feeds everything it has received in one turn and then calls
// it, and what goes to one neighbour shares datagrams. When Outputs are cut at their bound the
// deadline stays at now.
class Engine {
public:
    Engine(EngineSetup setup, Now now);
    ~Engine();
    Engine(const Engine&) = delete;
    Engine& operator=(const Engine&) = delete;

    // `local`: the address of this host to which it was sent, without a port.
    [[nodiscard]] Outputs handle_datagram(const Endpoint& from, ByteView datagram, Now now,
                                          const Endpoint& local = {});
    [[nodiscard]] Outputs handle_timeout(Now now);
    [[nodiscard]] Outputs handle_verified(VerifyTicket ticket, bool is_valid, Now now);
    // A place where a member may be. Dialled soon, again and again with growing pauses; seeds
    // for ever.
    [[nodiscard]] Outputs add_candidate(const Endpoint& at, LearntFrom source, Now now);
    // The kernel would not send a datagram so large to that place: its interface carries less.
    void handle_refused_size(const Endpoint& to, std::size_t size, Now now);
    // Replaces what is known of this host's interfaces.
    [[nodiscard]] Outputs handle_interfaces(std::span<const Interface> interfaces, Now now);

    // The queued ones act at the next timeout, which is due at once. The payload is copied.
    // An accepted event with the ticket follows, within the same or a later call's Outputs.
    Result<PublishTicket, Refusal> publish(std::string_view topic, ByteView payload,
                                           const PublishOptions& options, Now now);
    void configure(const config::Gossip& config);
    void set_tags(std::vector<config::Tag> tags);
    void set_name(std::string name);
    // The patterns of all that programs on this host read. Until then they may read anything.
    void set_readers(std::set<std::string> patterns, Now now);
    // A program here takes no question without a signature, so this host does not either.
    void require_signed_questions(bool is_required);
    // A reader of these begins in the past, so what routes have carried since then is fetched.
    // True: some of it may have expired, and there will be no report of that.
    bool look_back(std::span<const std::string> patterns, const ReplayStart& start, Now now);
    // Whether that is still under way, for any reader.
    bool is_looking_back() const;
    // New secrets of the same network; sessions under removed ones close.
    void set_network(const crypto::Network& network);
    // While false, the host does not confirm the keeper's secrets, as a power cut could take them.
    void set_network_synced(bool is_synced, Now now);
    // With the secrets that the keeper has decided on, once: to be stored, and then set.
    std::optional<crypto::Network> take_network();
    // Whether the keeper has replaced the secrets of this token by those that are held here.
    bool is_outdated(const crypto::Network& token) const;
    // A new network secret that keeping() does not mistake for one that members have.
    crypto::Secret draw_secret();
    // False when no such member is linked. It is not dialled again for a minute.
    bool disconnect(const crypto::NodeId& member);
    // Asks a neighbour for an answer now. One pinged event with the ticket follows, at the latest
    // after Pings::kPatience. nullopt: no such member is linked, or too many pings are under way.
    std::optional<PublishTicket> ping(const crypto::NodeId& member, Now now);
    // What a person decides, in force on every host. Precondition: this host has the keeper key.
    // `user` is signed with it, and every host's event names it.
    std::optional<Refusal> decide(const Order& order, Now now, std::string_view user = {});
    // This host keeps the network from now on. The signer outlives the engine.
    void set_keeper(const crypto::Signer& keeper, Now now);
    // False: another key keeps this network.
    bool follow_keeper(const crypto::NodeId& keeper, Now now);
    void set_pass(Bytes pass, Now now);  // of an invitation that came later
    KeepingSnapshot keeping() const;
    Bytes save_decisions() const;
    // True once after what it returns has changed.
    bool take_decisions_changed(bool is_awaited = false);
    // What this host says about a key, until it is unset.
    std::optional<Refusal> set_value(const ValueOrder& order, Now now);
    std::optional<Refusal> unset_value(const std::string& key, Now now);
    // What members say, by host, then key. Good until the next input.
    // With a `key` it takes time only for the values of that key: see Board::list().
    std::vector<const Value*> values(Now now, const std::string* key = nullptr) const;
    // Whether that host has set the key, or has unset it within the last hour.
    bool has_used_key(const crypto::NodeId& host, const std::string& key) const;
    Bytes save_values() const;
    // True once after what it returns has changed.
    bool take_values_changed(bool is_awaited = false);
    // Kept messages are published like others. The host writes their records before it acts on
    // outputs, and after publish(); if that fails there, it takes the message back at once.
    KeptRecords take_kept_records();
    void take_back_kept();
    // Those that still count, and their size.
    KeptRecords kept_records() const;
    std::size_t kept_record_bytes() const;
    std::optional<Refusal> withdraw(const crypto::Uid& kept, Now now);
    // Both are good until the next input.
    std::vector<ListedKept> kept(Now now) const;
    KeptReceipt receipt_of(const crypto::NodeId& host) const;
    // The text of a sealed one, on a recipient.
    std::optional<Bytes> open_kept(const KeptMessage& message) const;
    // Whether the host is known to read Letter::shared_head. An offline one may return with 0.6.0.
    bool opens_shared_keys(const crypto::NodeId& host) const;
    // The record of delivered questions. At the start, and before it acts on any outputs, the host
    // applies the patch to a copy that outlasts the process but not the boot.
    std::optional<Patch> take_questions_patch();
    // Whether a clean stop has to leave that copy, as it does soon after a crash.
    bool needs_questions_after_stop(Now now) const;
    // It was put out or forgotten, or was only passing: nothing waits for it.
    bool is_unlisted(const crypto::NodeId& host) const;
    // A person has put it out or forgotten it.
    bool is_dismissed(const crypto::NodeId& host) const;
    // Takes a member out of the lists, everywhere. False: it is alive, or not known.
    bool forget(const crypto::NodeId& member, Now now);
    // True once after a host has been forgotten, here or elsewhere.
    bool take_forgotten_changed();
    RollNews take_roll_news();
    // Precondition: each part fits an extra.
    void tell_roll(const crypto::NodeId& neighbour, std::vector<Bytes> parts);
    // Passes on what it has accepted and says goodbye; accepts nothing afterwards. Finished when
    // has_left(), within two seconds. `has_seeds`: add_candidate() may still bring some.
    void leave(bool has_seeds = false);
    bool has_left() const;
    // How many living messages of each topic were published here and have reached no other host.
    std::map<std::string, std::size_t> unsent() const;

    // What was delivered, read from the chunk store: replay.h. `looks` bounds the batches that are
    // looked at, and is counted down.
    Cursor begin_replay(const ReplayStart& start, Now now) const;
    ReplayStep replay(Cursor& cursor, const ReplayFilter& filter, std::size_t& looks) const;
    ReplayState state_of(const Cursor& cursor) const;
    // Once more, the messages of a batch that a cursor without `in_order` has yielded, as far as
    // they are still allowed. nullopt: it has left the store.
    std::optional<std::span<const Delivery>> replay_batch(const Position& position) const;
    bool has_batch(const Position& position) const;
    // Returns the lower cut of a Start: what this host had before the place of that cursor.
    Cut lower_cut(const ReplayStart& from, bool is_shared, Now now) const;
    // Closes an open start if this host has caught up and its clock is accepted, and returns
    // whether it has. Otherwise it only sets Start::waits.
    bool close_start(Start& start, Now now) const;
    // Returns the age of that date by the fastest clock among this host and its neighbours.
    Duration age_of(WallTime date, Now now) const;
    // The batches that have left the store since the last call, if that has asked to retain them.
    LeavingBatches take_leaving(bool retains);
    // How much of the last `since` a reader that begins now gets whole, of the topics that it may
    // want. Older messages come only as far as they still live.
    Duration reach_back(Duration since, const ReplayFilter& filter, Now now) const;

    // A stored batch or durable message as portable_batch.h has it; nullopt: it is not here.
    std::optional<Bytes> export_batch(const crypto::Uid& uid) const;
    // Null: it is damaged, or the `verifier`, if there is one, finds it forged.
    std::unique_ptr<const OpenedBatch> open_batch(Bytes bytes,
                                                  const crypto::Verifier* verifier) const;
    // Opens a delivered batch that was exported, or a durable message, which needs no `bytes`. It
    // leaves out the messages that are forbidden or withdrawn by now. Null: its publisher's
    // deadline has passed, or the bytes are damaged or of another network.
    std::unique_ptr<const OpenedBatch> reopen_batch(const crypto::Uid& uid, Bytes bytes,
                                                    const crypto::Verifier& verifier,
                                                    Now now) const;
    // Whether bans and ACLs let that host publish on that topic now.
    bool allows(const crypto::NodeId& host, std::string_view topic) const;
    bool allows_former(const crypto::NodeId& host, std::string_view topic, WallTime now) const;

    std::optional<Instant> next_deadline() const;
    Snapshot snapshot(Now now) const;
    DiscoverySnapshot discovery(Now now) const;
    SyncStatus sync() const;
    // Cheap parts of the snapshot.
    bool is_clock_skewed() const;  // further from the neighbours' than they accept
    std::size_t link_count() const;
    std::size_t alive_count() const;   // members alive, self included
    const Counters& counters() const;

    // What a clean stop must keep so that nothing is delivered twice after the restart, and the
    // members to dial then. Opaque, versioned, checked when read back; damaged bytes are ignored.
    Bytes save(Now now) const;
    // Belongs to it: what was delivered in which order, so that a reader who comes back after the
    // restart goes on where it was.
    struct SavedDeliveries {
        Bytes names;
        Bytes topics;
    };
    SavedDeliveries save_deliveries(ByteView saved, Now now) const;
    // Likewise: how far each stream was complete, so that what is missed meanwhile is reported.
    Bytes save_progress(ByteView saved, Now now) const;
    // The part of it that may be kept while running: members only.
    Bytes save_members(Now now) const;

    // For tests, fuzzers and the simulator: aborts when a table contradicts itself.
    void check_invariants() const;

private:
    struct Parts;
    Outputs finish(Now now);
    std::unique_ptr<Parts> parts_;
};

}  // namespace hearsay::gossip
