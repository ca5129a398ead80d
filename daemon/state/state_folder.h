#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/settings/config.h"
#include "crypto/network.h"
#include "daemon/state/network_trust.h"
#include "daemon/state/state_file.h"
#include "daemon/state/state_writer.h"
#include "os/file_descriptor.h"
#include "os/log.h"

namespace hearsay::host {

// What the daemon keeps between runs, in node.state_dir (0700):
//     identity   the key (crypto/identity.h)
//     network    the token of the network, one line of text
//     epoch      that of the last start, written before it is used
//     members    those to dial after a restart
//     settled    Engine::save() of a clean stop; deleted as soon as it has been read, so that a
//                crash is seen
//     deliveries Engine::save_deliveries() of the same stop, deleted likewise
//     deliveries.topics  its second part
//     progress   Engine::save_progress() of the same stop, deleted likewise
//     seeds      hosts given with `network join --seed`
//     readers    the places of programs that read under a name: daemon/api/readers has it
//     decisions  who belongs to the network, as its keeper has signed it
//     values     what this host says about keys; a PatchedFile
//     kept       messages that live for more than an hour: KeptFile has it
//     hosts      the roll: every host that was seen and not forgotten
//     tags       those of `tags set`, KEY=VALUE on each line; they outlast every network
//     runs       the record of runs: daemon/api/runs has it
//     pass       what lets this host in by its invitation
//     trust      NetworkTrust, unless that is empty; it outlasts every network
//     keeper-ID  the key of a network that this host keeps, by the start of the network's id; who
//                leaves the network keeps it, and keeps the network again once it has joined
// While the daemon has neighbours, files are written by a StateWriter: see write_aside(). Writing
// may fail at any time (full disk), and the daemon goes on. A save_ function that returns false has
// changed nothing. Any other failure is retried, and is a problem() until then. A file that cannot
// be used takes with it only what it held, and a log line says what that was. An unusable identity
// or network stops the start: a guess would make another host of this one.
class StateFolder {
public:
    // Makes the folder if need be and locks it: two daemons must not share an identity. Throws
    // StartupError, also for a folder with files of a newer version, which stays as it is.
    StateFolder(Loop& loop, const config::Config& config, os::Log& log);

    // Off, as at first: each call waits for the disk, and so does switching it off.
    void write_aside(bool is_on);
    // When that file is on disk, as of now. "decisions" stands for all that makes the network.
    void when_saved(std::string_view name, OnSaved on_saved);

    // Loaded, or made at the first start. Throws crypto::IdentityError or StartupError.
    crypto::Secret identity();

    // nullopt: in no network yet. Throws StartupError when the file is there and of no use.
    std::optional<crypto::Network> network();
    bool save_network(const crypto::Network& network);
    bool forget_network();  // and what belongs to it: members, settled, ...
    // The same, but for what lets this host into a network: token, pass and seeds.
    void forget_history();
    void forget_hosts() { remove("hosts"); }

    // Above every epoch used before with this key: max(stored + 1, wall), stored before it is
    // returned; if that fails, wall and a warning.
    std::uint64_t next_epoch(WallTime wall);
    // The one that next_epoch() found there: of the run that left this folder. 0: not known.
    std::uint64_t last_epoch() const { return last_epoch_; }

    struct Saved {
        Bytes bytes;       // for EngineSetup::saved
        Bytes deliveries;  // for EngineSetup::saved_deliveries
        Bytes topics;      // for EngineSetup::saved_topics
        Bytes progress;    // for EngineSetup::saved_progress
        bool is_first_start = false;
        bool was_cut_off = false;  // the last run did not stop cleanly
    };
    // To be called before next_epoch().
    Saved take_saved();
    bool save_settled(ByteView saved);
    bool save_deliveries(ByteView names, ByteView topics);
    bool save_progress(ByteView saved);
    void save_members(ByteView saved);

    // nullopt: this host does not keep that network.
    std::optional<crypto::Secret> keeper(const crypto::NetworkId& network);
    bool save_keeper(const crypto::NetworkId& network, const crypto::Secret& keeper);
    Bytes decisions();
    // Neighbours tell a host again what it has lost, but perhaps not its keeper.
    void save_decisions(ByteView saved);
    Bytes values();
    // Leaves no patches in the file, so that the last release can read it after a clean stop.
    void save_values(ByteView saved);
    // May append only what has changed.
    void patch_values(Bytes saved);
    std::string kept_file() const { return path("kept"); }
    Bytes hosts();
    // Whether there has ever been a host on the roll, also if all are forgotten now.
    bool has_met_hosts() const;
    void save_hosts(ByteView saved);
    // Of the invitation this host joined with; empty: none.
    Bytes pass();
    bool save_pass(ByteView pass);

    // A file that cannot be read trusts nothing.
    NetworkTrust trust();
    // Precondition: it is pinned.
    bool save_trust(const NetworkTrust& trust);

    std::vector<config::Tag> tags();
    bool save_tags(const std::vector<config::Tag>& tags);
    // For tags that come into force even if they cannot be written now.
    void save_tags_when_possible(const std::vector<config::Tag>& tags);

    std::vector<config::HostPort> seeds();
    void save_seeds(const std::vector<config::HostPort>& seeds);

    // What has yet to be written and has failed, in words, or else the last refusal; empty: none.
    std::string problem() const { return writer_.problem().empty() ? problem_ : writer_.problem(); }
    // Every few seconds: a refusal is no problem() once the same would succeed.
    void look_for_room();
    // Others than the owner may read the network's secrets.
    bool is_network_exposed() const;
    // The same of the key that keeps it.
    bool is_keeper_exposed(const crypto::NetworkId& network) const;
    std::string keeper_file(const crypto::NetworkId& network) const;
    const std::string& network_file() const { return network_file_; }

private:
    std::string path(std::string_view name) const { return folder_ + "/" + std::string(name); }
    // For what is in force already.
    void write(std::string_view name, ByteView content);
    // For what comes into force only if this returns true. Such files reach the disk in order.
    bool replace_or_refuse(const std::string& file, Bytes whole);
    bool write_or_refuse(std::string_view name, ByteView content);
    void remove(std::string_view name);
    bool note(const std::string& failure);
    // nullopt: not there, or of no use, which has been logged then.
    std::optional<Bytes> read(std::string_view name, std::size_t size_max);
    void tell_loss(std::string_view name, std::string_view what_is_wrong);
    void lock();
    void undo_fs_group();

    std::string folder_;
    std::string network_file_;
    os::Log& log_;
    os::FileDescriptor lock_;
    bool was_in_use_ = false;  // by an earlier run
    std::uint64_t last_epoch_ = 0;
    std::string problem_;
    std::pair<std::string, std::size_t> refused_{path("probe"), 0};  // the file and its size
    std::shared_ptr<PatchedFile> values_file_;  // the thread that writes it may hold it longer
    StateWriter writer_;
    bool is_aside_ = false;
};

}  // namespace hearsay::host
