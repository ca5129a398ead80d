// A publish that waits for no answer: the C side.
#include "client/posted.h"

#include "api/json/reader.h"
#include "client/call.h"
#include "client/requests.h"

bool hearsay::client::Posted::note_answer(std::uint64_t request, std::string_view line) {
    if (unanswered.erase(request) == 0) return false;
    if (!flag_at(line, "ok") && failed++ == 0) refusal = line;
    return true;
}

void hearsay::client::Posted::note_end_of_connection() {
    failed += unanswered.size();
    unanswered.clear();
}

hearsay_code hearsay_post(hearsay_client* handle, const char* topic, const void* payload,
                          std::size_t size, const hearsay_publish_options* options) {
    return hearsay::client::guarded(handle, [&] {
        if (!hearsay::client::is_safe_topic(topic)) return hearsay::client::refuse_topic(handle);
        if (payload == nullptr && size > 0)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a payload is needed");
        return handle->post(
            hearsay::client::publish_request(topic, options) + R"(,"size":)" + std::to_string(size),
            {static_cast<const char*>(payload), size});
    });
}

hearsay_code hearsay_flush(hearsay_client* handle, std::size_t* failed) {
    std::size_t unwanted = 0;
    std::size_t& count = failed == nullptr ? unwanted : *failed;
    count = 0;
    return hearsay::client::guarded(handle, [&] { return handle->flush(count); });
}
