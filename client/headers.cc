// Headers of messages, questions and answers: the C side.
#include <algorithm>
#include <cstring>
#include <set>

#include "api/json/writer.h"
#include "base/header_limits.h"
#include "base/utf8.h"
#include "client/call.h"

namespace {

std::string lowered(std::string_view name) {
    std::string result(name);
    for (char& letter : result)
        if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
    return result;
}

}  // namespace

hearsay_code hearsay_set_headers(hearsay_client* handle, const char* const* headers,
                                 std::size_t count) {
    return hearsay::client::guarded(handle, [&] {
        const auto refuse = [&](const char* why) {
            return handle->fail(HEARSAY_BAD_ARGUMENT, why);
        };
        handle->headers.clear();
        if (count > hearsay::HeaderBudget::kCountMax) return refuse(hearsay::HeaderBudget::kRule);
        std::string object;
        hearsay::JsonWriter json(object);
        json.begin_object();
        std::set<std::string> names;
        // The daemon judges the rest. This keeps a request within the length of a line.
        hearsay::HeaderBudget budget;
        for (std::size_t i = 0; i < count; ++i) {
            const std::string_view text = headers == nullptr || !headers[i] ? "" : headers[i];
            const std::size_t sign = text.find('=');
            if (sign == text.npos || !hearsay::is_utf8(text))
                return refuse("a header is NAME=VALUE, in UTF-8");
            const auto [name, is_new] = names.insert(lowered(text.substr(0, sign)));
            if (!is_new) return refuse("a header is given twice");
            if (!budget.add(*name, text.substr(sign + 1)))
                return refuse(hearsay::HeaderBudget::kRule);
            json.key(*name).text(text.substr(sign + 1));
        }
        json.end_object();
        if (count > 0) handle->headers = R"(,"headers":)" + object;
        return HEARSAY_OK;
    });
}

const char* hearsay_header(const hearsay_client* handle, const char* name) {
    const auto& headers = handle->item.headers;
    const auto found = std::ranges::find_if(headers, [&](const auto& header) {
        return name != nullptr && strcasecmp(header.first.c_str(), name) == 0;
    });
    return found == headers.end() ? nullptr : found->second.c_str();
}

const char* hearsay_headers(const hearsay_client* handle) {
    return handle->item.headers_json.empty() ? "{}" : handle->item.headers_json.c_str();
}
