#include "client/status.h"

#include <algorithm>
#include <array>

#include "api/json/reader.h"

namespace hearsay::client {
namespace {

constexpr std::string_view kStatusHeader = "grpc-status";

bool is_status_header(const HeaderList::value_type& header) {
    return header.first == kStatusHeader;
}

}  // namespace

hearsay_status status_of_failure(hearsay_code code, std::string_view refusal) {
    const auto is_one_of = [&](std::initializer_list<std::string_view> codes) {
        return std::ranges::find(codes, refusal) != codes.end();
    };
    if (code == HEARSAY_OK) return HEARSAY_STATUS_OK;
    if (code == HEARSAY_TIMEOUT) return HEARSAY_STATUS_DEADLINE_EXCEEDED;
    if (code == HEARSAY_NOT_RUNNING || code == HEARSAY_CLOSED ||
        is_one_of({"no_responders", "leaving", "no_network", "clock_skewed"}))
        return HEARSAY_STATUS_UNAVAILABLE;
    if (code == HEARSAY_NO_PERMISSION || is_one_of({"forbidden", "no_role", "not_in"}))
        return HEARSAY_STATUS_PERMISSION_DENIED;
    if (code == HEARSAY_BAD_ARGUMENT || refusal.starts_with("bad_") || refusal == "line_too_long")
        return HEARSAY_STATUS_INVALID_ARGUMENT;
    if (is_one_of({"busy", "too_many_clients", "payload_too_large"}))
        return HEARSAY_STATUS_RESOURCE_EXHAUSTED;
    return refusal == "cancelled" ? HEARSAY_STATUS_CANCELLED : HEARSAY_STATUS_UNKNOWN;
}

hearsay_status take_status(std::string_view answer, HeaderList& headers) {
    const std::string status = text_at(answer, "status");
    if (status == "ok") return HEARSAY_STATUS_OK;
    if (status == "silent") return HEARSAY_STATUS_DEADLINE_EXCEEDED;
    if (status != "error") return HEARSAY_STATUS_UNAVAILABLE;
    const auto header = std::ranges::find_if(headers, is_status_header);
    const auto number = header == headers.end() ? 0 : json_number(header->second).value_or(0);
    std::erase_if(headers, is_status_header);
    if (number > HEARSAY_STATUS_OK && number <= HEARSAY_STATUS_UNAUTHENTICATED)
        return static_cast<hearsay_status>(number);
    return flag_at(answer, "retryable") ? HEARSAY_STATUS_RESOURCE_EXHAUSTED
                                        : HEARSAY_STATUS_UNKNOWN;
}

std::string with_status(std::string_view headers, hearsay_status status) {
    HeaderList list = read_headers(headers);
    std::erase_if(list, is_status_header);
    // An error without the header is UNKNOWN, so that one always fits the limits of headers.
    if (status != HEARSAY_STATUS_UNKNOWN) list.emplace_back(kStatusHeader, std::to_string(status));
    return headers_object(list);
}

}  // namespace hearsay::client

const char* hearsay_status_name(hearsay_status status) {
    static constexpr std::array kNames{"OK",
                                       "CANCELLED",
                                       "UNKNOWN",
                                       "INVALID_ARGUMENT",
                                       "DEADLINE_EXCEEDED",
                                       "NOT_FOUND",
                                       "ALREADY_EXISTS",
                                       "PERMISSION_DENIED",
                                       "RESOURCE_EXHAUSTED",
                                       "FAILED_PRECONDITION",
                                       "ABORTED",
                                       "OUT_OF_RANGE",
                                       "UNIMPLEMENTED",
                                       "INTERNAL",
                                       "UNAVAILABLE",
                                       "DATA_LOSS",
                                       "UNAUTHENTICATED"};
    const auto index = static_cast<std::size_t>(status);
    return index < kNames.size() ? kNames[index] : "UNKNOWN";
}
