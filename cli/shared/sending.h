#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "cli/shared/selection.h"
#include "cli/shared/visit.h"

namespace CLI {
class App;
}

// What the verbs have in common that send something: what it is, and whom it is for.
namespace hearsay::client {

inline constexpr std::size_t kPayloadSizeMax = std::size_t{1} << 20;

// Appends what standard input has; false at its end.
bool read_input(std::string& to);
// What was typed; all of standard input for "-". Stops if it would ignore input that was given.
std::string typed_payload(const std::string& typed);
// As "payload"; what is no text as "payload_base64", so that neither can be taken for the other.
void add_payload(Json& object, std::string_view payload);

void add_header_option(CLI::App& verb, std::vector<std::string>& headers);
// For all that is sent on this connection.
void set_headers(Visit& visit, const std::vector<std::string>& typed);

void add_sealed_flag(CLI::App& verb, bool& is_sealed);
// Stops with what to type if --sealed is given without --to.
void check_recipients(bool is_sealed, const std::vector<std::string>& to);

// "a, b, c", of many the first ten "and 7 more".
std::string some_of(const std::vector<std::string>& names);
std::string all_of(const std::vector<std::string>& names);

}  // namespace hearsay::client
