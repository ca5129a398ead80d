#include "daemon/gossip/types/user_name.h"

#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

bool is_fit_user_name(std::string_view name) {
    return name.size() <= kUserSizeMax && wire::is_valid_topic(name);
}

}  // namespace

std::string fit_user_name(std::string_view name) {
    std::string fit(name.substr(0, kUserSizeMax));
    if (is_fit_user_name(fit)) return fit;
    for (char& c : fit)
        if (c < ' ' || c > '~') c = '?';
    return fit;
}

void write_user_name(ByteWriter& writer, std::string_view name) {
    const std::string fit = fit_user_name(name);
    writer.u8(static_cast<std::uint8_t>(fit.size()));
    writer.bytes(bytes_of(fit));
}

std::string read_user_name(ByteReader& reader) {
    const std::string_view name = text_of(reader.bytes(reader.u8()));
    return is_fit_user_name(name) ? std::string(name) : std::string();
}

}  // namespace hearsay::gossip
