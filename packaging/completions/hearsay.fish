# fish completion for hearsay. Topics and members come from the running daemon.

function __hearsay_verb_is
    set -l words (commandline -opc)
    set -e words[1]
    set -l seen
    set -l skip 0
    for word in $words
        if test $skip = 1
            set skip 0
            continue
        end
        switch $word
            case --socket --color
                set skip 1
            case '-*'
            case '*'
                set -a seen $word
        end
    end
    if test (count $argv) -eq 0
        test (count $seen) -eq 0
        return
    end
    for i in (seq (count $argv))
        test (count $seen) -ge $i; and test $seen[$i] = $argv[$i]; or return 1
    end
end

function __hearsay_is_behind
    __hearsay_verb_is $argv; and test (commandline -opc)[-1] = $argv[-1]
end

function __hearsay_ask
    set -l words (commandline -opc)
    set -l at (contains -i -- --socket $words)
    and hearsay complete $argv[1] --socket $words[(math $at + 1)] 2>/dev/null
    or hearsay complete $argv[1] 2>/dev/null
end

complete -c hearsay -f
complete -c hearsay -l socket -r -F -d 'Socket of the daemon'
complete -c hearsay -l color -x -a 'auto always never' -d 'When to use colour'
complete -c hearsay -n __hearsay_verb_is -l version -d 'Print the version'
complete -c hearsay -l help -d 'Print help'

complete -c hearsay -n __hearsay_verb_is -a status -d 'Network, links, rates and health of this host'
complete -c hearsay -n __hearsay_verb_is -a doctor -d 'Why hosts do not find each other'
complete -c hearsay -n __hearsay_verb_is -a members -d 'List the hosts in the network'
complete -c hearsay -n __hearsay_verb_is -a links -d 'List the direct neighbours of this host'
complete -c hearsay -n __hearsay_verb_is -a ping -d 'Measure the latency to a member'
complete -c hearsay -n __hearsay_verb_is -a tags -d 'Show, set and remove the tags of this host'
complete -c hearsay -n __hearsay_verb_is -a connect -d 'Connect to a host by its address'
complete -c hearsay -n __hearsay_verb_is -a disconnect -d 'Close the link to a member'
complete -c hearsay -n __hearsay_verb_is -a forget -d 'Take a member that is gone out of the lists'
complete -c hearsay -n __hearsay_verb_is -a publish -d 'Send a message to every member, or to some'
complete -c hearsay -n __hearsay_verb_is -a queue -d 'Manage durable queues and their jobs'
complete -c hearsay -n __hearsay_verb_is -a queues -d 'List durable queues, their workers and their backlog'
complete -c hearsay -n __hearsay_verb_is -a groups -d 'List queue groups, their workers and their jobs'
complete -c hearsay -n __hearsay_verb_is -a kept -d 'List durable messages that wait for offline hosts'
complete -c hearsay -n __hearsay_verb_is -a withdraw -d 'Cancel a durable message before it expires'
complete -c hearsay -n __hearsay_verb_is -a subscribe -d 'Print messages as they arrive'
complete -c hearsay -n __hearsay_verb_is -a events -d 'Show joins, failures and links'
complete -c hearsay -n __hearsay_verb_is -a ask -d 'Ask all hosts, or some'
complete -c hearsay -n __hearsay_verb_is -a run -d 'Run a command on all hosts, or some'
complete -c hearsay -n __hearsay_verb_is -a answer -d 'Answer questions with what a command prints'
complete -c hearsay -n __hearsay_verb_is -a set -d 'Leave a value for all hosts'
complete -c hearsay -n __hearsay_verb_is -a get -d 'What hosts have set'
complete -c hearsay -n __hearsay_verb_is -a unset -d 'Delete a value of this host'
complete -c hearsay -n __hearsay_verb_is -a clients -d 'List the subscribers, responders and workers of all hosts'
complete -c hearsay -n __hearsay_verb_is -a top -d 'Rates by topic and link, and what is refused'
complete -c hearsay -n __hearsay_verb_is -a share -d 'Give a file to all hosts, or some'
complete -c hearsay -n __hearsay_verb_is -a files -d 'The shared files here'
complete -c hearsay -n __hearsay_verb_is -a metrics -d 'Figures for Prometheus'
complete -c hearsay -n __hearsay_verb_is -a handlers -d 'Commands that run for messages'
complete -c hearsay -n __hearsay_verb_is -a key -d 'The identity of this host'
complete -c hearsay -n __hearsay_verb_is -a services -d 'List services and their health'
complete -c hearsay -n __hearsay_verb_is -a duties -d 'Who holds what, and who ran what last'
complete -c hearsay -n __hearsay_verb_is -a once -d 'One of all hosts runs a command'
complete -c hearsay -n __hearsay_verb_is -a hold -d 'One host runs a command, the next when it fails'
complete -c hearsay -n __hearsay_verb_is -a network -d 'Create or join a network, and control access to it'
complete -c hearsay -n __hearsay_verb_is -a setup -d 'Join a network, set tags, allow runs and files'
complete -c hearsay -n __hearsay_verb_is -a config -d 'Check, show and harden the configuration'
complete -c hearsay -n __hearsay_verb_is -a rights -d 'Show what a local account may do, and why'
complete -c hearsay -n __hearsay_verb_is -a backup -d 'Save keys, state and jobs to a file'
complete -c hearsay -n __hearsay_verb_is -a restore -d 'Replace the state by a backup'
complete -c hearsay -n __hearsay_verb_is -a prepare-image -d 'Delete keys, state and shared files, for cloning'
complete -c hearsay -n __hearsay_verb_is -a wait -d 'Wait until enough members are alive, or this host has caught up'
complete -c hearsay -n __hearsay_verb_is -a check -d 'One line for monitoring'
complete -c hearsay -n __hearsay_verb_is -a reload -d 'Reload the configuration of the daemon'
complete -c hearsay -n __hearsay_verb_is -a drain -d 'Leave work to others, and wait until this host may be off'
complete -c hearsay -n __hearsay_verb_is -a leave -d 'Say goodbye and stop the daemon'
complete -c hearsay -n __hearsay_verb_is -a version -d 'Show the versions of this command and the daemon'

for verb in setup status share files doctor handlers members links ping tags publish queue queues groups kept withdraw subscribe events ask set get unset top key reload version check clients
    complete -c hearsay -n "__hearsay_verb_is $verb" -l json -d 'JSON, for programs'
end
complete -c hearsay -n '__hearsay_verb_is members' -l watch -d 'Keep the list updated'
for verb in services duties
    complete -c hearsay -n "__hearsay_verb_is $verb" -l json -d 'JSON, for programs'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l watch -d 'Keep the list updated'
end
for verb in once hold
    complete -c hearsay -n "__hearsay_verb_is $verb" -l prefer -x -a '(__hearsay_ask members)' -d 'This host if it can'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l among -x -d 'Only where most of so many are seen'
end
complete -c hearsay -n '__hearsay_verb_is once' -l within -x -d 'Calls so near count as one'
complete -c hearsay -n '__hearsay_verb_is hold' -l grace -x -d 'From SIGTERM to SIGKILL'
complete -c hearsay -n '__hearsay_verb_is events' -l once -d 'One of all hosts runs the command'
complete -c hearsay -n '__hearsay_verb_is ping' -a '(__hearsay_ask members)'
complete -c hearsay -n '__hearsay_verb_is ping' -l count -x -d 'Number of pings'
complete -c hearsay -n '__hearsay_verb_is ping' -l interval -x -a '100ms 1s'
complete -c hearsay -n '__hearsay_verb_is top' -l interval -x -a '1s 5s'
complete -c hearsay -n '__hearsay_verb_is top' -l count -x -d 'Exit after this many updates'
complete -c hearsay -n '__hearsay_is_behind tags' -a 'set remove'
complete -c hearsay -n '__hearsay_verb_is tags remove' -a '(__hearsay_ask tags)' -d Tag
complete -c hearsay -n '__hearsay_verb_is tags set; or __hearsay_verb_is tags remove' -l persist -d 'Also after a restart'
complete -c hearsay -n '__hearsay_verb_is connect' -a '(__fish_print_hostnames)'
complete -c hearsay -n '__hearsay_verb_is disconnect' -a '(__hearsay_ask neighbours)'
complete -c hearsay -n '__hearsay_verb_is forget' -a '(__hearsay_ask members)'
complete -c hearsay -n '__hearsay_verb_is publish' -a '(__hearsay_ask topics)' -d Topic
complete -c hearsay -n '__hearsay_verb_is publish' -l lines -d 'One message for each line of input'
complete -c hearsay -n '__hearsay_verb_is publish' -l lifetime -l ttl -x -a '10s 1min 1h 1d 7d 30d'
complete -c hearsay -n '__hearsay_verb_is publish' -l no-wait -d 'Be refused at once without room'
complete -c hearsay -n '__hearsay_verb_is publish' -l delay -x -a '1min 1h 1d' -d 'No worker gets the job before'
complete -c hearsay -n '__hearsay_verb_is publish' -l job-id -x -d 'Drop a second job with this id'
complete -c hearsay -n '__hearsay_verb_is publish' -l queue -x -a '(__hearsay_ask queues)' -d 'Fail unless this queue stores the job'
complete -c hearsay -n '__hearsay_verb_is publish' -l copies -x -a '1 2' -d 'Fail unless so many disks have the job'
complete -c hearsay -n '__hearsay_is_behind queue' -a 'list show create set pause resume release delete retry cancel purge import retire'
for verb in show create set pause resume release delete retry cancel purge
    complete -c hearsay -n "__hearsay_is_behind queue $verb" -a '(__hearsay_ask queues)' -d Queue
end
complete -c hearsay -n '__hearsay_verb_is queue show; or __hearsay_verb_is queue purge' -l state -x -a 'waiting delayed failed' -d 'Only such jobs'
complete -c hearsay -n '__hearsay_verb_is queue delete; or __hearsay_verb_is queue purge' -l yes -d 'Confirm deleting jobs'
complete -c hearsay -n '__hearsay_verb_is queue show' -l limit -x -d 'List so many jobs'
complete -c hearsay -n '__hearsay_verb_is queue show' -l raw -d 'The payload as it is'
complete -c hearsay -n '__hearsay_verb_is queue create' -l since -x -a '1min 1h' -d 'Also take stored messages'
complete -c hearsay -n '__hearsay_verb_is queue create; or __hearsay_verb_is queue set' -l max-jobs -x -d 'Refuse publishers at so many'
complete -c hearsay -n '__hearsay_verb_is queue create; or __hearsay_verb_is queue set' -l max-bytes -x -d 'Refuse publishers at this size'
complete -c hearsay -n '__hearsay_verb_is queue create' -l holder -x -a '(__hearsay_ask members)' -d 'Store the jobs on this host'
complete -c hearsay -n '__hearsay_verb_is queue create' -l auto-holders -d 'Choose holders automatically'
complete -c hearsay -n '__hearsay_verb_is queue create; or __hearsay_verb_is queue set' -l expires -x -a '1h never' -d 'Delete it when empty and unused'
complete -c hearsay -n '__hearsay_verb_is queue set' -l attempts -x -d 'Keep a job as failed after so many'
complete -c hearsay -n '__hearsay_verb_is queue retry' -l now -d 'Also jobs between attempts'
complete -c hearsay -n '__hearsay_verb_is queue cancel' -l stop -d 'End them if they run'
complete -c hearsay -n '__hearsay_verb_is queue retire' -l timeout -x -a '1min 10min'
complete -c hearsay -n '__hearsay_verb_is queue retire' -l undo -d 'Hold queues again'
complete -c hearsay -n '__hearsay_verb_is kept' -a '(__hearsay_ask topics)' -d Topic
complete -c hearsay -n '__hearsay_verb_is withdraw' -a '(__hearsay_ask kept)' -d 'Kept message'
complete -c hearsay -n '__hearsay_verb_is withdraw' -l topic -x -a '(__hearsay_ask topics)' -d 'All of this host there'
complete -c hearsay -n '__hearsay_verb_is subscribe' -a '(__hearsay_ask topics)' -d Topic
complete -c hearsay -n '__hearsay_verb_is subscribe' -l raw -d 'Payloads as they are'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l lines -d 'Payloads, each ended by a newline'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l since -x -a '30s 5min 1h' -d 'First what came since'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l ordered -d 'Each publisher in its order'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l follow -d 'Outlive the daemon, miss and repeat nothing'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l queue -x -a '(__hearsay_ask queues)' -d 'Work on this durable queue'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l group -x -d 'Each message goes to one worker of this queue group'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l attempts -x -d 'Give up on a job after this many attempts'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l final-exit-code -x -d 'A job whose command exits so gets no other attempt'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l grace -x -a '30s 5min' -d 'If this host vanishes, its jobs start elsewhere only then'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l cut-off-wait -x -a '5min forever' -d 'If this host is suddenly alone, leave the backlog so long'
complete -c hearsay -n '__hearsay_verb_is subscribe' -l confirm-timeout -x -a '5s 30s 5min' -d 'The jobs of a worker that hangs go to others then'
for verb in publish ask answer
    complete -c hearsay -n "__hearsay_verb_is $verb" -l header -x -d 'Send this NAME=VALUE with it'
end
for verb in subscribe events
    complete -c hearsay -n "__hearsay_verb_is $verb" -l count -x -d 'Exit after N items'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l timeout -x -a '5s 10s 30s 1min'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l reconnect -d 'Reconnect if the daemon restarts'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l exec -x -a '(__fish_complete_command)' -d 'Run this for each item, without a shell'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l exec-jobs -x -d 'So many at once at most'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l exec-timeout -x -a '5s 10s 30s 1min'
end
for verb in publish ask run share members clients
    complete -c hearsay -n "__hearsay_verb_is $verb" -l to -x -a '(__hearsay_ask recipients)' -d 'Add these hosts'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l to-file -r -F -d 'Add the hosts in this file'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l where -x -a '(__hearsay_ask recipients)' -d 'Only those that also match'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l except -x -a '(__hearsay_ask recipients)' -d 'Leave these out'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l except-exactly -x -a '(__hearsay_ask recipients)' -d 'Leave these out, and suspect no typo'
end
for verb in publish ask run share
    complete -c hearsay -n "__hearsay_verb_is $verb" -l dry-run -d 'Only list the selected hosts'
    complete -c hearsay -n "__hearsay_verb_is $verb" -l sealed -d 'Encrypt it for the hosts of --to'
end
complete -c hearsay -n '__hearsay_verb_is share' -F
complete -c hearsay -n '__hearsay_verb_is share' -l lifetime -l ttl -x -a '1d 7d 30d' -d 'How long hosts that are off can get it'
complete -c hearsay -n '__hearsay_verb_is share' -l as -x -d 'Its name on the receiving hosts'
complete -c hearsay -n '__hearsay_verb_is share' -l force -d 'Write the same content again, and run handlers'
complete -c hearsay -n '__hearsay_verb_is share' -l in-place -d 'Update file by file, so that mounts follow'
complete -c hearsay -n '__hearsay_verb_is share' -l no-in-place -d 'Update in one step again'
complete -c hearsay -n '__hearsay_verb_is share' -l no-wait -d 'End when it is on its way'
complete -c hearsay -n '__hearsay_verb_is files' -l remove -x -d 'Delete it here'
complete -c hearsay -n '__hearsay_verb_is groups' -l leave -x -d 'Take this host out of a group'
complete -c hearsay -n '__hearsay_verb_is files' -l everywhere -d 'Remove it on all hosts'
complete -c hearsay -n '__hearsay_verb_is ask' -a '(__hearsay_ask topics)' -d Topic
complete -c hearsay -n '__hearsay_verb_is ask' -l one -d 'One responder of many'
complete -c hearsay -n '__hearsay_verb_is ask' -l retry -d 'Another one even if the first may have started'
complete -c hearsay -n '__hearsay_verb_is ask' -l timeout -x -a '1s 5s 30s 1min' -d 'How long a host may be silent'
complete -c hearsay -n '__hearsay_verb_is run' -l later -x -a '12h 1d 7d 30d' -d 'Also hosts that are back in this time'
complete -c hearsay -n '__hearsay_verb_is run' -l at-once -x -d 'So many at a time, until one fails'
complete -c hearsay -n '__hearsay_verb_is run' -l pause -x -a '10s 1min 5min' -d 'Wait between batches'
complete -c hearsay -n '__hearsay_verb_is run' -l max-failures -x -d 'Failures to tolerate'
complete -c hearsay -n '__hearsay_verb_is run' -l wait-reboot -d 'A host is done when it has rebooted'
complete -c hearsay -n '__hearsay_verb_is run' -l wait-healthy -x -d 'A host is done when this service is healthy'
complete -c hearsay -n '__hearsay_verb_is run' -l needs -x -d 'A shared file that it needs'
complete -c hearsay -n '__hearsay_verb_is run' -l needs-nothing -d 'It needs no shared file'
complete -c hearsay -n '__hearsay_verb_is run' -l wait-timeout -x -a '5min 15min 1h' -d 'Limit for rebooting and getting healthy'
complete -c hearsay -n '__hearsay_verb_is run' -l live -d 'Print output as it comes'
complete -c hearsay -n '__hearsay_verb_is run' -l stdin -d 'Send standard input'
complete -c hearsay -n '__hearsay_verb_is run' -l script -r -F -d 'Run this local file'
complete -c hearsay -n '__hearsay_verb_is run' -l chdir -x -d 'Directory on the targets'
complete -c hearsay -n '__hearsay_verb_is run' -l env -x -d 'Set a variable'
complete -c hearsay -n '__hearsay_verb_is run' -l list -d 'List the runs of this host'
complete -c hearsay -n '__hearsay_verb_is run' -l timeout -x -a '30s 5min 1h' -d 'Kill the command after this time'
complete -c hearsay -n '__hearsay_verb_is run' -l results -x -d 'How an earlier run stands'
complete -c hearsay -n '__hearsay_verb_is run' -l stop -x -d 'Stop an earlier run'
complete -c hearsay -n '__hearsay_verb_is run' -l json -d 'JSON, for programs'
complete -c hearsay -n '__hearsay_verb_is answer' -l exec -x -a '(__fish_complete_command)' -d 'Run this for each; stands last'
complete -c hearsay -n '__hearsay_verb_is answer' -l exec-jobs -x -d 'So many at once at most'
complete -c hearsay -n '__hearsay_verb_is answer' -l drain-timeout -x -a '8s 30s 5min' -d 'How long open requests may take after SIGTERM'
for verb in set get unset
    complete -c hearsay -n "__hearsay_verb_is $verb" -a '(__hearsay_ask keys)' -d Key
end
complete -c hearsay -n '__hearsay_verb_is set' -l for -l ttl -x -a '1min 10min 1h' -d 'TTL: it expires after this time'
complete -c hearsay -n '__hearsay_verb_is set' -l while-running -x -a '(__fish_complete_command)' -d 'Until this ends; stands last'
complete -c hearsay -n '__hearsay_verb_is get' -l watch -d 'Then print each change'
for verb in get members top
    complete -c hearsay -n "__hearsay_verb_is $verb" -l reconnect -d 'Reconnect if the daemon restarts'
end
complete -c hearsay -n '__hearsay_verb_is get' -l raw -d 'Values and nothing else'
complete -c hearsay -n '__hearsay_is_behind key' -a show -d 'The public key'
complete -c hearsay -n '__hearsay_verb_is wait' -l members -x -d 'How many'
complete -c hearsay -n '__hearsay_verb_is wait' -l synced -d 'Until this host has caught up'
complete -c hearsay -n '__hearsay_verb_is wait' -l timeout -x -a '10s 30s 1min'
complete -c hearsay -n '__hearsay_verb_is check' -l copies -d 'Warning when jobs have too few copies'
complete -c hearsay -n '__hearsay_verb_is clients' -a '(__hearsay_ask topics)' -d Topic
complete -c hearsay -n '__hearsay_verb_is clients' -l local -d 'Only this host'
complete -c hearsay -n '__hearsay_verb_is clients' -l problems -d 'Only programs that fail, lose work or are far behind'
complete -c hearsay -n '__hearsay_verb_is clients; or __hearsay_verb_is drain' -l timeout -x -a '10s 30s 1min'
complete -c hearsay -n '__hearsay_verb_is drain' -l force -d 'Do not wait for a successor'
complete -c hearsay -n '__hearsay_verb_is drain' -l undo -d 'Take work again'
complete -c hearsay -n '__hearsay_verb_is check' -l programs -d 'Warning when a program fails or loses work'
complete -c hearsay -n '__hearsay_verb_is check' -l members -x -d 'Critical when fewer are alive'

complete -c hearsay -n '__hearsay_verb_is setup' -l create -x -d 'Create this network'
complete -c hearsay -n '__hearsay_verb_is setup' -l join -d 'Join with a token'
complete -c hearsay -n '__hearsay_verb_is setup' -l token-file -r -F -d 'Read the token there, or with --create write it'
complete -c hearsay -n '__hearsay_verb_is setup' -l seed -x -a '(__fish_print_hostnames)' -d 'A member to connect to'
complete -c hearsay -n '__hearsay_verb_is setup' -l tag -x -d 'A persistent tag'
complete -c hearsay -n '__hearsay_verb_is setup' -l allow-run -x -d 'Let a role run commands here'
complete -c hearsay -n '__hearsay_verb_is setup' -l run-as -x -a '(__fish_complete_users)' -d 'The account that runs them'
complete -c hearsay -n '__hearsay_verb_is setup' -l allow-files -x -d 'Accept the files of a role'
complete -c hearsay -n '__hearsay_verb_is setup' -l add -d 'Keep the senders that are allowed already'
complete -c hearsay -n '__hearsay_verb_is setup' -l enable -x -a 'files services dns web hosts' -d 'Also start this'
complete -c hearsay -n '__hearsay_verb_is setup' -l no-start -d 'Start nothing'
complete -c hearsay -n '__hearsay_verb_is setup' -l dry-run -d 'Only print what would change'

complete -c hearsay -n '__hearsay_is_behind network' -a create -d 'Begin one and print its token'
complete -c hearsay -n '__hearsay_is_behind network' -a open -d 'Join an open one'
complete -c hearsay -n '__hearsay_is_behind network' -a join -d 'Join with a token'
complete -c hearsay -n '__hearsay_is_behind network' -a token -d 'Print the token'
complete -c hearsay -n '__hearsay_is_behind network' -a show -d 'The network of this host'
complete -c hearsay -n '__hearsay_is_behind network' -a export -d 'Print hosts, roles and ACLs as a file'
complete -c hearsay -n '__hearsay_verb_is network export' -l queues -d 'Also the durable queues'
complete -c hearsay -n '__hearsay_is_behind network' -a leave -d 'Forget it; the daemon stays'
complete -c hearsay -n '__hearsay_is_behind network' -a rotate -d 'Replace the secret'
complete -c hearsay -n '__hearsay_is_behind network' -a ban -d 'Put a host out, everywhere'
complete -c hearsay -n '__hearsay_is_behind network' -a unban -d 'Admit a banned host again'
complete -c hearsay -n '__hearsay_is_behind network' -a accept -d 'Admit a host that waits'
complete -c hearsay -n '__hearsay_is_behind network' -a role -d 'Grant or revoke a role'
complete -c hearsay -n '__hearsay_is_behind network' -a allow -d 'Who may publish on a topic'
complete -c hearsay -n '__hearsay_is_behind network' -a restrict -d 'Let a role publish only on some topics'
complete -c hearsay -n '__hearsay_is_behind network' -a rules -d 'Who belongs, waits and is out'
complete -c hearsay -n '__hearsay_is_behind network' -a keeper -d 'Show or manage the admin key of the network'
complete -c hearsay -n '__hearsay_is_behind network' -a trust -d 'Let the roles of the current network count here'
for verb in ban unban accept role
    complete -c hearsay -n "__hearsay_verb_is network $verb" -a '(__hearsay_ask hosts)'
end
complete -c hearsay -n '__hearsay_verb_is network ban' -l yes -d 'Also this host'
complete -c hearsay -n '__hearsay_verb_is network accept' -l name -x -d 'Of a host that is not listed'
complete -c hearsay -n '__hearsay_verb_is network role' -l remove -d 'Revoke the role'
complete -c hearsay -n '__hearsay_verb_is network allow' -a '(__hearsay_ask topics)'
complete -c hearsay -n '__hearsay_verb_is network allow' -l everyone -d 'Remove the restriction'
complete -c hearsay -n '__hearsay_verb_is network restrict' -l remove -d 'Remove the restriction'
complete -c hearsay -n '__hearsay_is_behind network keeper' -a 'create follow export import'
complete -c hearsay -n '__hearsay_verb_is network token' -l new -d 'Create an invitation and revoke earlier ones'
complete -c hearsay -n '__hearsay_verb_is network token' -l role -x -d 'Role of the hosts that join with it'
complete -c hearsay -n '__hearsay_verb_is network token' -l expires -x -d 'It ends by itself'
complete -c hearsay -n '__hearsay_verb_is network token' -l passing -d 'Its hosts come and go'
complete -c hearsay -n '__hearsay_verb_is network join' -l token-file -r -F -d 'Read the token from this file'
complete -c hearsay -n '__hearsay_verb_is network join' -l seed -x -a '(__fish_print_hostnames)'
complete -c hearsay -n '__hearsay_is_behind network rotate' -a 'add promote finish'
complete -c hearsay -n '__hearsay_verb_is network rotate' -l wait -x -d 'So long for hosts that are away'
complete -c hearsay -n '__hearsay_verb_is network rotate' -l force -d 'Finish even if that locks out hosts'
complete -c hearsay -n '__hearsay_verb_is network keeper' -l recover -d 'Restore the admin key from the recovery key'
for verb in create join token show rotate rules trust
    complete -c hearsay -n "__hearsay_verb_is network $verb" -l json -d 'JSON, for programs'
end
complete -c hearsay -n '__hearsay_is_behind config' -a 'check show harden'
complete -c hearsay -n '__hearsay_verb_is config harden' -F
complete -c hearsay -n '__hearsay_verb_is config harden' -l dry-run -d 'Only print what would change'
for verb in check show
    complete -c hearsay -n "__hearsay_verb_is config $verb" -F
    complete -c hearsay -n "__hearsay_verb_is config $verb" -l json -d 'JSON, for programs'
end
complete -c hearsay -n '__hearsay_verb_is rights' -a '(__fish_complete_users)'
complete -c hearsay -n '__hearsay_verb_is rights' -l group -x -a '(__fish_complete_groups)' -d 'As a member of this group'
complete -c hearsay -n '__hearsay_verb_is rights' -l topic -x -a '(__hearsay_ask topics)' -d 'Only for this topic'
complete -c hearsay -n '__hearsay_verb_is backup; or __hearsay_verb_is restore; or __hearsay_verb_is queue import' -F
complete -c hearsay -n '__hearsay_verb_is queue import' -l queue -x -d 'Only this queue'
complete -c hearsay -n '__hearsay_verb_is restore' -l user -d 'The state of hearsayd --user'
complete -c hearsay -n '__hearsay_verb_is restore' -l config -r -F -d 'The file of the daemon'
complete -c hearsay -n '__hearsay_verb_is prepare-image' -l dry-run -d 'Only print what would be deleted'
complete -c hearsay -n '__hearsay_verb_is prepare-image' -l keep-token -d 'Clones join the network'
complete -c hearsay -n '__hearsay_verb_is prepare-image' -l delete-jobs -d 'Confirm deleting the only copy of jobs'
complete -c hearsay -n '__hearsay_verb_is prepare-image' -l delete-keeper-key -d 'Confirm deleting the admin key'
complete -c hearsay -n '__hearsay_verb_is prepare-image' -l user -d 'The state of hearsayd --user'
complete -c hearsay -n '__hearsay_verb_is prepare-image' -l config -r -F -d 'The file of the daemon'
