// Headers of messages, questions and answers: the C side.
#include "client/headers.h"

#include <algorithm>
#include <cstring>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "base/header_limits.h"
#include "base/utf8.h"
#include "client/call.h"

namespace hearsay::client {
namespace {

std::string lowered(std::string_view name) {
    std::string result(name);
    for (char& letter : result)
        if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
    return result;
}

}  // namespace

HeaderList read_headers(std::string_view object) {
    HeaderList headers;
    ObjectScanner each(object);
    for (std::string_view name, value; each.next(name, value);)
        headers.emplace_back(name, json_text(value).value_or(""));
    return headers;
}

std::string headers_object(const HeaderList& headers) {
    std::string object;
    if (headers.empty()) return object;
    JsonWriter json(object);
    json.begin_object();
    for (const auto& [name, value] : headers) json.key(name).text(value);
    json.end_object();
    return object;
}

std::string headers_object(const char* const* headers, std::size_t count) {
    const auto refusal = [](const char* why) { return Error(HEARSAY_BAD_ARGUMENT, why, ""); };
    if (count > HeaderBudget::kCountMax) throw refusal(HeaderBudget::kRule);
    HeaderList list;
    // The daemon judges the rest. This keeps a request within the length of a line.
    HeaderBudget budget;
    for (std::size_t i = 0; i < count; ++i) {
        const std::string_view text = headers == nullptr || !headers[i] ? "" : headers[i];
        const std::size_t sign = text.find('=');
        if (sign == text.npos || !is_utf8(text)) throw refusal("a header is NAME=VALUE, in UTF-8");
        std::string name = lowered(text.substr(0, sign));
        if (std::ranges::count(list, name, &HeaderList::value_type::first) > 0)
            throw refusal("a header is given twice");
        if (!budget.add(name, text.substr(sign + 1))) throw refusal(HeaderBudget::kRule);
        list.emplace_back(std::move(name), text.substr(sign + 1));
    }
    return headers_object(list);
}

void OutgoingHeaders::set(std::string object) {
    temporary_.reset();
    has_replied_ = false;
    (is_at_question_ || open_questions_ > 0 ? temporary_.emplace() : lasting_) = std::move(object);
}

const std::string& OutgoingHeaders::current(bool is_reply) const {
    return temporary_ && !(is_reply && has_replied_) ? *temporary_ : lasting_;
}

void OutgoingHeaders::note_question() {
    is_at_question_ = true;
    ++open_questions_;
    temporary_.reset();
}

void OutgoingHeaders::note_reply() {
    has_replied_ = true;
    if (open_questions_ > 0) --open_questions_;
}

}  // namespace hearsay::client

hearsay_code hearsay_set_headers(hearsay_client* handle, const char* const* headers,
                                 std::size_t count) {
    return hearsay::client::guarded(handle, [&] {
        handle->headers.set("");  // for the case of an error
        handle->headers.set(hearsay::client::headers_object(headers, count));
        return HEARSAY_OK;
    });
}

hearsay_code hearsay_override_headers(hearsay_client* handle, const char* const* headers,
                                      std::size_t count) {
    return hearsay::client::guarded(handle, [&] {
        return handle->lock->override_headers(hearsay::client::headers_object(headers, count))
                   ? HEARSAY_OK
                   : handle->fail(HEARSAY_BAD_ARGUMENT, "hearsay_lock() comes before");
    });
}

hearsay_header_view hearsay_header_at(const hearsay_client* handle, std::size_t index) {
    const auto& headers = handle->item.headers;
    if (index >= headers.size()) return {};
    return {headers[index].first.c_str(), headers[index].second.c_str()};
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
