#include "cli/help/examples.h"

#include <utility>

namespace hearsay::client {
namespace {

// Lines have at most 78 characters, so that they fit a terminal of 80 columns.
constexpr std::pair<std::string_view, std::string_view> kExamples[] = {
    {"", R"(
# Send a message to all hosts, and print the messages of the last minute
hearsay publish deploy 'v2 is out'
hearsay subscribe deploy --since 1min
# See how to start a network, and how to share jobs between workers
hearsay network --help
hearsay queue --help)"},

    // Monitoring
    {"status", R"(
# Show this host's state; problems and their fixes come last
hearsay status)"},
    {"top", R"(
# Measure the traffic once, over two seconds
hearsay top --count 1 --interval 2s)"},
    {"clients", R"(
# List the programs that use the topics under mail/, on all hosts
hearsay clients 'mail/*'
# Find workers and subscribers that fail or fall behind
hearsay clients --problems)"},
    {"doctor", R"(
# Find out why hosts do not meet; as root it also reads the firewall's rules
sudo hearsay doctor)"},
    {"console", R"(
# Print a link with which the web console also shows workers' errors
hearsay console
# The same for a console that listens on another address
hearsay console http://192.0.2.10:4328)"},
    {"metrics", R"(
# Print the metrics of the durable queues, with their descriptions
hearsay metrics | grep hearsay_queue_)"},
    {"check", R"(
# Report a critical state unless three hosts are alive
hearsay check --members 3)"},

    // Membership
    {"members", R"(
# List all hosts
hearsay members
# List the hosts with the tag app=web, as JSON
hearsay members --to app=web --json)"},
    {"links", R"(
# List the hosts that this one talks to directly
hearsay links)"},
    {"ping", R"(
# Measure the round trip to web1 once
hearsay ping web1 --count 1)"},
    {"tags", R"(
# Show the tags of this host
hearsay tags)"},
    {"tags set", R"(
# Set two tags, which last across restarts
hearsay tags set env=prod rack=7)"},
    {"tags remove", R"(
# Remove the tag rack=7
hearsay tags remove rack)"},
    {"events", R"(
# Print events as they happen
hearsay events
# Run a script for each event, on only one of the hosts that run this line
hearsay events --once=pager --exec ./notify)"},
    {"connect", R"(
# Connect to a member that is not on this LAN
hearsay connect 192.0.2.7:4327)"},
    {"disconnect", R"(
# Close the direct link to web2; messages still reach it through other hosts
hearsay disconnect web2)"},
    {"forget", R"(
# Stop listing a host that was switched off for good
hearsay forget old1)"},
    {"wait", R"(
# Let a script go on only when three hosts are up and this one has caught up
hearsay wait --members 3 --synced --timeout 1min
# Between restarts of hosts: wait until every job has all its copies again
hearsay wait --copies --timeout 10min)"},

    // Networks and access control
    {"network", R"(
# On the first host: create a network, and save its join token
sudo hearsay network create office > token.txt
# On each other host: join with that token
sudo hearsay network join --token-file token.txt)"},
    {"network create", R"(
# Create a network; store the recovery key that a terminal shows
sudo hearsay network create office)"},
    {"network open", R"(
# Join, or start, a network for experiments that needs no token
sudo hearsay network open lab)"},
    {"network join", R"(
# Join a network on this LAN; paste the token at the prompt
sudo hearsay network join
# Join from a script, through a member on another LAN
sudo hearsay network join --token-file token.txt --seed 192.0.2.7:4327)"},
    {"network token", R"(
# Print the token that another host needs to join
sudo hearsay network token
# Invite hosts for two days, and give them the role web
sudo hearsay network token --new --role web --expires 2d
# Invite a group of autoscaled hosts, beside other invitations
sudo hearsay network token --new --name workers --role worker --passing)"},
    {"network show", R"(
# Show the network's name and id, and who can join it
hearsay network show)"},
    {"network export", R"(
# Save the hosts, roles, ACLs and queues, for `hearsay network create --from`
hearsay network export --queues > office.toml)"},
    {"network apply", R"(
# Make the network match a file, which you may keep in git
hearsay network export > network.toml
sudo hearsay network apply network.toml
# See whether the network has drifted from it
hearsay network apply network.toml --check)"},
    {"network leave", R"(
# Leave the network, and forget its token
sudo hearsay network leave)"},
    {"network trust", R"(
# Review the roles, and then let them count for this host's runs and files
hearsay network rules
sudo hearsay network trust)"},
    {"network rotate", R"(
# Replace a secret that has leaked; wait up to five minutes for offline hosts
sudo hearsay network rotate --wait 5min)"},
    {"network ban", R"(
# Lock out a host that was lost or stolen
sudo hearsay network ban old1)"},
    {"network unban", R"(
# Let a banned host back in
sudo hearsay network unban old1)"},
    {"network accept", R"(
# Admit web2, and bind that name to its key
sudo hearsay network accept web2)"},
    {"network role", R"(
# Grant the role web to two hosts
sudo hearsay network role web web1 web2
# Revoke the role from one of them
sudo hearsay network role web web2 --remove)"},
    {"network allow", R"(
# Let only hosts with the role ops publish on the topics under deploy/
sudo hearsay network allow 'deploy/*' ops
# Let every host publish there again
sudo hearsay network allow 'deploy/*' --everyone)"},
    {"network restrict", R"(
# Let hosts with the role sensor publish only on the topics under readings/
sudo hearsay network role sensor old1
sudo hearsay network restrict sensor 'readings/*')"},
    {"network rules", R"(
# See which hosts are admitted, and which roles they have
hearsay network rules)"},
    {"network keeper", R"(
# Print the public admin key
hearsay network keeper
# Save the private admin key, to import it on a second admin host
(umask 077; sudo hearsay network keeper export > admin.key))"},

    // Messaging
    {"publish", R"(
# Send a message to the hosts with the tag app=web
hearsay publish deploy 'v2 is out' --to app=web
# Send each line of a command's output as a message
df -h | hearsay publish disks --lines)"},
    {"subscribe", R"(
# Print the messages on all topics under log/
hearsay subscribe 'log/*'
# Work on the jobs of an existing queue (see `hearsay queue --help`). The
# command reads a job from standard input. Exit code 0 means that the job is
# done; after any other code it is tried again, with a growing pause.
hearsay subscribe --queue mail --exec 'python3 worker.py'
# Run a worker as a systemd service. Its user needs the group hearsay, and
# KillMode=mixed lets running jobs finish when the service is stopped.
echo '[Unit]
After=hearsay.service
[Service]
ExecStart=/usr/bin/hearsay subscribe --queue mail --exec /opt/mail/worker
User=mail
SupplementaryGroups=hearsay
KillMode=mixed
TimeoutStopSec=65min
OOMPolicy=continue
Restart=always
RestartSec=2
[Install]
WantedBy=multi-user.target' | sudo tee /etc/systemd/system/mailer.service
sudo systemctl enable --now mailer)"},
    {"groups", R"(
# List the queue groups that `hearsay subscribe --group` has made
hearsay groups)"},
    {"kept", R"(
# Send a message that offline hosts get for a week, and see who lacks it
hearsay publish config/reload now --lifetime 7d
hearsay kept 'config/*')"},
    {"unsubscribe", R"(
hearsay subscribe 'orders/*' --follow=billing --timeout 1s
hearsay unsubscribe billing)"},
    {"withdraw", R"(
# Cancel this host's durable messages on one topic
hearsay withdraw --topic config/reload)"},
    {"ask", R"(
# Ask all hosts that answer the topic load
hearsay ask load
# Ask only one of them, and wait at most five seconds
hearsay ask load --one --timeout 5s)"},
    {"answer", R"(
# Reply to each `hearsay ask shout TEXT` with the text in capitals
hearsay answer shout --exec tr a-z A-Z)"},

    // Durable queues
    {"enqueue", R"(
# Add a job to the queue mail, which `hearsay queue create mail` has made
hearsay enqueue mail '{"to": "ann@example.org"}'
# Add a job for each line, and wait while the queue is full
printf '%s\n' bob@example.org eve@example.org | hearsay enqueue mail --lines)"},
    {"queue", R"(
# Create a queue, once, on any host
hearsay queue create mail
# Add a job
hearsay enqueue mail ann@example.org
# Start a worker, on any number of hosts. `hearsay subscribe --help` shows how
# to run one as a service.
hearsay subscribe --queue mail --exec 'python3 worker.py'
# List the jobs with their last errors. A job that fails is delayed until its
# next attempt, and counts as failed only after its last one.
hearsay queue show mail
# When the cause is fixed, run both kinds of job again at once
hearsay queue retry mail --now)"},
    {"queues", R"(
# List the queues, with their numbers of waiting, delayed and failed jobs
hearsay queues)"},
    {"queue list", R"(
# List the queues, with their numbers of waiting, delayed and failed jobs
hearsay queue list)"},
    {"queue show", R"(
# Find failing jobs: those that will be tried again, and those that will not
hearsay queue show mail --state delayed
hearsay queue show mail --state failed
# Show one job's error and payload
hearsay queue show mail 5c0f6b1e9a2d47c3b8e1f4a7d2c96e30/0)"},
    {"queue create", R"(
# Create a queue for the jobs of `hearsay enqueue mail`
hearsay queue create mail
# Make a job of each message under images/, also of those of the last minute
hearsay queue create resize 'images/*' --max-jobs 10000 --since 1min
# Run the jobs of each account in order, and different accounts side by side
hearsay queue create accounts --keyed
hearsay enqueue accounts 'address changed' --job-key account-17)"},
    {"queue set", R"(
# Mark a job as failed after three attempts, whatever its worker asks for
hearsay queue set mail --attempts 3
# On all hosts together, run at most 4 jobs at once, and start 10 a second
hearsay queue set mail --max-running 4 --max-rate 10/s)"},
    {"queue pause", R"(
# Hold the jobs back, for example while the mail server is down
hearsay queue pause mail)"},
    {"queue resume", R"(
# Let the workers of a paused queue go on
hearsay queue resume mail)"},
    {"queue delete", R"(
# Delete a queue with its jobs, after its workers have stopped
hearsay queue delete resize --yes)"},
    {"queue retry", R"(
# Run one failed job again
hearsay queue retry mail 5c0f6b1e9a2d47c3b8e1f4a7d2c96e30/0
# Run all failed jobs again, and also those that wait for their next attempt
hearsay queue retry mail --now)"},
    {"queue release", R"(
# Run the jobs that old1 published before it was banned
hearsay queue release mail old1
hearsay queue retry mail)"},
    {"queue cancel", R"(
# Delete one job, and stop its command if that is running
hearsay queue cancel mail 5c0f6b1e9a2d47c3b8e1f4a7d2c96e30/0 --stop
# Add a reminder with an id of your own, and call it off
hearsay enqueue mail 'pay now' --delay 1h --job-id order-17
hearsay queue cancel mail --job-id order-17
# Delete all jobs of one key
hearsay queue cancel accounts --job-key account-17)"},
    {"queue purge", R"(
# Delete the failed jobs, and keep the others
hearsay queue purge mail --state failed --yes)"},
    {"queue retire", R"(
# Move this host's jobs to other hosts
hearsay queue retire --timeout 10min
# Keep the host in service after all
hearsay queue retire --undo)"},
    {"queue import", R"(
# Bring back the jobs of one queue from a file of `hearsay backup`
sudo hearsay queue import hearsay.backup --queue mail)"},

    // Remote execution
    {"run", R"(
# Run a command on the hosts with the tag app=web. Each host must allow it:
# see --allow-run in `hearsay setup --help`.
hearsay run --to app=web -- uname -r
# Run a local script on one host after the other, and stop at a failure
hearsay run --to 'web*' --at-once 1 --script upgrade.sh)"},
    {"handlers", R"(
# See what the files in handlers.d have run, and whether that has failed
hearsay handlers)"},

    // Key-value store
    {"set", R"(
# Tell all hosts where the primary database is
hearsay set db/primary db1
# Set a value that expires after an hour
hearsay set maintenance 'back at noon' --for 1h)"},
    {"get", R"(
# Print only the value, for a script
hearsay get db/primary --raw
# Print the values under db/, and then each change
hearsay get 'db/*' --watch)"},
    {"unset", R"(
# Delete a value that this host has set
hearsay unset db/primary)"},

    // Service discovery and failover
    {"services", R"(
# List the services that the hosts declare in services.d, with their health
hearsay services)"},
    {"duties", R"(
# See which host runs each command of `hearsay once` and `hearsay hold`
hearsay duties)"},
    {"once", R"(
# With this line in the crontab of several hosts, one of them runs the report
hearsay once report -- ./report --daily)"},
    {"hold", R"(
# Run this on several hosts: one runs the scheduler, and the others stand by
hearsay hold scheduler -- ./scheduler --verbose)"},

    // File distribution
    {"share", R"(
# Copy a file to the hosts with the tag app=web. Each host must allow it: see
# --allow-files in `hearsay setup --help`.
hearsay share app.conf --to app=web)"},
    {"files", R"(
# List the shared files on this host
hearsay files
# Delete a shared file from all hosts
hearsay files --remove app.conf --everywhere)"},

    // This host
    {"key", R"(
# Print the public key of this host
hearsay key show)"},
    {"key show", R"(
# Print the public key of this host
hearsay key show)"},
    {"leave", R"(
# Tell the other hosts that this one is going, and stop its daemon
sudo hearsay leave)"},
    {"version", R"(
# Check after an upgrade that the running daemon is the new one
hearsay version)"},
    {"drain", R"(
# Before a reboot: wait until this host has finished or handed over its work
sudo hearsay drain --timeout 10min
# After the reboot: take work again
sudo hearsay drain --undo)"},
    {"setup", R"(
# On the first host: create a network, and save its join token
sudo hearsay setup --create office --token-file token.txt
# On another host: join, set a tag, and let hosts with the role ops run
# commands here. Leave out --dry-run to make the changes.
sudo hearsay setup --token-file token.txt --tag app=web --allow-run @ops \
    --dry-run)"},
    {"config", R"(
# After an edit: check the configuration, and apply it if it is valid
sudo hearsay config check && sudo hearsay reload)"},
    {"config check", R"(
# Check the daemon's configuration, with its handlers and services
sudo hearsay config check
# Check a handler's file before it is installed
hearsay config check --as handlers deploy.toml)"},
    {"config show", R"(
# Print the configuration that the daemon runs with, including the defaults
hearsay config show)"},
    {"reload", R"(
# Apply a changed configuration without a restart
sudo hearsay reload)"},
    {"rights", R"(
# Show what you may do
hearsay rights
# Show what the account nobody may do with one topic
sudo hearsay rights nobody --topic deploy)"},
    {"backup", R"(
# Save the running daemon's state. The file holds secrets, so keep it safe.
sudo hearsay backup hearsay.backup)"},
    {"restore", R"(
# Stop the daemon, replace its state by a backup, and start it again
sudo systemctl stop hearsay
sudo hearsay restore hearsay.backup
sudo systemctl start hearsay)"},
    {"prepare-image", R"(
# See what would be deleted before this disk is cloned
sudo hearsay prepare-image --dry-run)"},
};

}  // namespace

std::string_view examples_of(std::string_view command_path) {
    for (const auto& [path, examples] : kExamples)
        if (path == command_path) return examples.substr(1);  // without the first line break
    return {};
}

}  // namespace hearsay::client
