#include "cli/verbs.h"
#include "os/standard_streams.h"

int main(int count, char** arguments) {
    hearsay::os::reserve_standard_streams();
    return hearsay::client::run_command(count, arguments);
}
