#include "cli/backup/contents.h"

#include "api/json/reader.h"
#include "api/saved_queues.h"
#include "cli/backup/transfer.h"
#include "crypto/ed25519.h"
#include "crypto/identity.h"
#include "crypto/network.h"

namespace hearsay::client {

BackupContents BackupContents::of(Source& source) {
    BackupContents contents;
    SlowProgress progress;
    for (ArchiveReader archive(source); const auto name = archive.next();)
        contents.add(*name, archive, [&](ByteView) { progress.tell("Checking the backup"); });
    source.rewind();
    return contents;
}

void BackupContents::add(const std::string& name, ArchiveReader& archive, const BlockSink& sink) {
    sizes_[name] = archive.size();
    const bool is_wanted = (name == "identity" || name == "network" || name == kOriginEntry ||
                            name == api::SavedQueues::kFileName) &&
                           archive.size() <= api::SavedQueues::kFileSizeMax;
    if (is_wanted) texts_[name].clear();
    archive.read([&](ByteView block) {
        if (is_wanted) texts_[name] += text_of(block);
        sink(block);
    });
}

std::string_view BackupContents::text_of_entry(const std::string& name) const {
    const auto found = texts_.find(name);
    return found == texts_.end() ? std::string_view() : found->second;
}

std::string BackupContents::network_text(const std::string& id) const {
    const auto network = crypto::decode_token(text_of_entry("network"));
    return network && crypto::network_tag_text(network->id) == id ? network->name + " (" + id + ")"
                                                                  : id;
}

std::string BackupContents::host_name() const {
    return text_at(text_of_entry(kOriginEntry), "host");
}

std::string BackupContents::origin_text() const {
    const std::string host = host_name();
    const std::string time = text_at(text_of_entry(kOriginEntry), "time");
    const std::string key = key_in_identity(text_of_entry("identity"));
    std::string text = "the host " + (host.empty() ? key : host + " (" + key + ")");
    const auto network = crypto::decode_token(text_of_entry("network"));
    text += network ? " in the network " + network_text(crypto::network_tag_text(network->id))
                    : " in no network";
    if (!time.empty()) text += ", made at " + clock_text(time, "%Y-%m-%d %H:%M:%S %Z");
    return printable(text);
}

std::string key_in_identity(std::string_view content) {
    const auto seed = crypto::decode_identity(content);
    return seed ? crypto::short_text(crypto::Ed25519Signer(*seed).id()) : "";
}

}  // namespace hearsay::client
