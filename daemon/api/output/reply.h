#pragma once

#include <string>
#include <string_view>

#include "api/json/writer.h"
#include "daemon/messaging/port/error.h"
#include "daemon/node/commands.h"

namespace hearsay::host {

// For a change that is in force, and that the disk has not taken.
ApiError unsaved_error(const std::string& problem);

// Writes one reply line: the constructor its beginning, end() its end. `id` as JSON; empty: none.
class ApiReply {
public:
    ApiReply(std::string& out, std::string_view id, bool is_ok);
    JsonWriter& json() { return json_; }
    void error(std::string_view code, std::string_view message);
    void end();

private:
    std::string& out_;
    JsonWriter json_;
};

void write_texts(JsonWriter& json, std::string_view key, const std::vector<std::string>& texts);
// Only if there are any.
void write_warnings(JsonWriter& json, const std::vector<std::string>& warnings);
// To a whole reply.
void add_warning(std::string& reply, std::string_view warning);
void append_ok(std::string& out, std::string_view id);
void append_error(std::string& out, std::string_view id, const ApiError& error);

}  // namespace hearsay::host
