#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace hearsay::client {

struct Globals;

// Each adds its verbs to the command. `globals` outlives the parsing.
void add_status(CLI::App& app, Globals& globals);
void add_members(CLI::App& app, Globals& globals);  // members, links
void add_publish(CLI::App& app, Globals& globals);
void add_enqueue(CLI::App& app, Globals& globals);
void add_subscribe(CLI::App& app, Globals& globals);  // subscribe, events
void add_groups(CLI::App& app, Globals& globals);
void add_queue(CLI::App& app, Globals& globals);  // queue, queues
void add_ask(CLI::App& app, Globals& globals);
void add_answer(CLI::App& app, Globals& globals);
void add_run(CLI::App& app, Globals& globals);
void add_values(CLI::App& app, Globals& globals);  // set, get, unset
void add_kept(CLI::App& app, Globals& globals);    // kept, withdraw
void add_files(CLI::App& app, Globals& globals);   // share, files
void add_network(CLI::App& app, Globals& globals);
// To the verbs of `network`: ban, unban, accept, role, allow, rules, keeper.
void add_keeping(CLI::App& network, Globals& globals);
void add_rotate(CLI::App& network, Globals& globals);
void add_setup(CLI::App& app, Globals& globals);
void add_config(CLI::App& app, Globals& globals);  // config, reload
void add_rights(CLI::App& app, Globals& globals);
void add_prepare_image(CLI::App& app, Globals& globals);
void add_backup(CLI::App& app, Globals& globals);  // backup, restore; after add_queue(): import
void add_tags(CLI::App& app, Globals& globals);
void add_ping(CLI::App& app, Globals& globals);
void add_top(CLI::App& app, Globals& globals);
void add_services(CLI::App& app, Globals& globals);  // services, duties, once, hold
void add_control(CLI::App& app,
                 Globals& globals);  // connect, disconnect, forget, key, leave, version
void add_doctor(CLI::App& app, Globals& globals);
void add_handlers(CLI::App& app, Globals& globals);
void add_clients(CLI::App& app, Globals& globals);  // clients, unsubscribe
void add_drain(CLI::App& app, Globals& globals);
void add_console(CLI::App& app, Globals& globals);
void add_metrics(CLI::App& app, Globals& globals);
void add_wait(CLI::App& app, Globals& globals);
void add_check(CLI::App& app, Globals& globals);
void add_complete(CLI::App& app, Globals& globals);  // hidden: names for the shells

// What `hearsay check` prints when it is called wrongly; returns the exit code.
int answer_monitor(const std::string& mistake, bool is_json);

// Builds the command, does what its words say and returns the exit code.
int run_command(int count, char** arguments);

}  // namespace hearsay::client
