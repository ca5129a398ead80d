#include "cli/verbs.h"

int main(int count, char** arguments) { return hearsay::client::run_command(count, arguments); }
