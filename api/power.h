#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "api/run.h"

// What the words of a command say about reboots and power-offs. Both sides of a run go by it.
namespace hearsay::api {

enum class PowerAction : std::uint8_t { none, reboot, power_off };

// What the program itself does, as `systemctl reboot` does.
PowerAction power_action_of(std::span<const std::string> words);

// Whether a text has a word that may take the host down, as `test -e FLAG && reboot` has.
bool mentions_power(std::string_view text);

// Whether the program powers off, or the script or the text of `sh -c` has a command that does and
// none that reboots.
bool only_powers_off(const RunOrder& order);

// The words of an order, each on a line of its own, and then its script.
std::string shell_text_of(const RunOrder& order);

}  // namespace hearsay::api
