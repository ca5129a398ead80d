#include "cli/shared/sending.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "api/json/reader.h"
#include "base/utf8.h"
#include "cli/shared/arguments.h"
#include "cli/shared/standard_input.h"
#include "crypto/ids.h"

namespace hearsay::client {
namespace {

constexpr std::size_t kReadSize = std::size_t{64} << 10;
constexpr std::size_t kNamedMax = 10;

std::string whole_input() {
    std::string input;
    while (read_input(input))
        if (input.size() > kPayloadSizeMax)
            throw Stop{kExitRefused, "the payload is larger than 1048576 bytes (1 MiB)"};
    return input;
}

std::string joined(const std::vector<std::string>& names, std::size_t count) {
    std::string text;
    for (std::size_t i = 0; i < count; ++i) text += (i == 0 ? "" : ", ") + printable(names[i]);
    return text;
}

}  // namespace

bool read_input(std::string& to) {
    std::array<char, kReadSize> buffer;
    ssize_t size = 0;
    do {
        size = read(STDIN_FILENO, buffer.data(), buffer.size());
    } while (size < 0 && errno == EINTR);
    if (size < 0)
        throw Stop{kExitRefused,
                   std::string("cannot read standard input: ") + std::strerror(errno)};
    to.append(buffer.data(), static_cast<std::size_t>(size));
    return size > 0;
}

std::string typed_payload(const std::string& typed) {
    if (typed == "-") return whole_input();
    refuse_ignored_input("To send it, write - as the payload");
    return typed;
}

void add_payload(Json& object, std::string_view payload) {
    if (is_utf8(payload))
        object["payload"] = payload;
    else
        object["payload_base64"] = crypto::base64(bytes_of(payload));
}

void add_header_option(CLI::App& verb, std::vector<std::string>& headers) {
    verb.add_option(
            "--header", headers,
            "Attach this header to each message, request or reply that is sent; may be repeated")
        ->type_name("NAME=VALUE")
        ->allow_extra_args(false);
}

void set_headers(Visit& visit, const std::vector<std::string>& typed) {
    std::vector<std::string> headers;
    for (const std::string& header : typed) {
        // Also "Name: value" as curl takes it. No name has a colon.
        const std::size_t end = header.find_first_of("=:");
        if (end == header.npos)
            throw CLI::ValidationError("--header", printable(header) + " is not NAME=VALUE");
        const std::size_t value =
            header[end] == ':' ? header.find_first_not_of(' ', end + 1) : end + 1;
        headers.push_back(header.substr(0, end) + "=" +
                          header.substr(std::min(value, header.size())));
    }
    try {
        visit.client().set_headers(headers);
    } catch (const Error& error) {
        throw CLI::ValidationError("--header", error.what());
    }
}

void add_sealed_flag(CLI::App& verb, bool& is_sealed) {
    // Without a value, so that "--sealed=" or "--sealed=0" cannot send a secret in plain text.
    verb.add_flag("--sealed", is_sealed,
                  "Encrypt the content end to end, so that only the hosts of --to can read it")
        ->disable_flag_override();
}

void check_recipients(bool is_sealed, const std::vector<std::string>& to) {
    if (is_sealed && !selection_json(to).contains("to"))
        throw Stop{
            kExitUsage,
            "--sealed needs recipients: --to KEY, --to @ROLE, or --to NAME for a confirmed name"};
}

std::string some_of(const std::vector<std::string>& names) {
    if (names.size() <= kNamedMax) return all_of(names);
    return joined(names, kNamedMax) + " and " + std::to_string(names.size() - kNamedMax) + " more";
}

std::string all_of(const std::vector<std::string>& names) { return joined(names, names.size()); }

}  // namespace hearsay::client
