#pragma once

#include "daemon/api/answers/operations.h"
#include "daemon/messaging/hosts/addressing.h"

// The selection of hosts in requests and replies.
namespace hearsay::host {

struct SelectionRequest : TypedRequest {
    List to = list("to");
    List where = list("where");
    List except = list("except");
};
struct SelectRequest : TypedRequest {
    SelectionRequest hosts{*this};
    Time lifetime = time("lifetime");
};

// In "to", &WORD belongs to `where` and !WORD to `except`.
SelectionWords selection_words(const SelectionRequest& request);
// Adds them to `words`: with & in front to `where`, with ! to `except`.
SelectionWords selection_words(const std::vector<std::string>& marked, SelectionWords words = {});

void answer_select(const ApiCall& to, const SelectRequest& request);
void answer_recipients(const ApiCall& to, const SelectionRequest& request);

// Writes the number of living hosts into an object that is open.
void write_meant(JsonWriter& json, const std::vector<MeantHost>& hosts);

}  // namespace hearsay::host
