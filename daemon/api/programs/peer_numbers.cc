#include "daemon/api/programs/peer_numbers.h"

#include "api/json/writer.h"
#include "daemon/api/output/reply.h"

namespace hearsay::host {

std::size_t PeerNumbers::introduce(const crypto::NodeId& host, const std::string& name,
                                   const std::string& label, const std::vector<std::string>& roles,
                                   std::string& out) {
    if (peers_.size() == kCountMax && !peers_.contains(host)) peers_.clear();
    Peer& peer = peers_[host];
    if (peer.is_known && peer.name == name && peer.label == label && peer.roles == roles)
        return peer.number;
    peer = {peer.number != 0 ? peer.number : first_ + peers_.size() - 1, name, label, roles, true};
    JsonWriter json(out);
    json.begin_object().key("event").text("peer").key("peer").number(peer.number);
    json.key("host").text(crypto::to_text(host)).key("short").text(crypto::short_text(host));
    json.key("name").text(name).key("label").text(label);
    if (!roles.empty()) write_texts(json, "roles", roles);
    json.end_object();
    out += '\n';
    return peer.number;
}

}  // namespace hearsay::host
