# bash completion for hearsay. Topics and members come from the running daemon.

_hearsay()
{
    local cur prev words cword
    _init_completion -n := || return

    local verbs="status doctor members links ping tags connect disconnect forget publish subscribe events ask
        queue queues groups kept withdraw share files run
        answer set get unset top metrics key network config handlers wait check reload leave version"
    local streams="--json --count --timeout --reconnect --exec --exec-jobs --exec-timeout"
    local selection="--to --to-file --where --except --except-exactly"
    verbs+=" services duties once hold backup restore prepare-image setup rights clients drain"

    case $prev in
        --socket | --config | --token-file | --to-file | --script)
            _filedir
            return
            ;;
        --color)
            mapfile -t COMPREPLY < <(compgen -W "auto always never" -- "$cur")
            return
            ;;
        --seed)
            _known_hosts_real -- "$cur"
            return
            ;;
        --lifetime | --ttl)
            mapfile -t COMPREPLY < <(compgen -W "10s 1min 1h 1d 7d 30d" -- "$cur")
            return
            ;;
        --timeout | --interval | --exec-timeout | --confirm-timeout | --drain-timeout | --since | --for | \
            --pause | --wait-timeout | --grace | --cut-off-wait | --delay)
            mapfile -t COMPREPLY < <(compgen -W "5s 10s 30s 1min 5min" -- "$cur")
            return
            ;;
        --exec | --while-running)
            mapfile -t COMPREPLY < <(compgen -c -- "$cur")
            return
            ;;
        --later)
            mapfile -t COMPREPLY < <(compgen -W "12h 1d 7d 30d" -- "$cur")
            return
            ;;
        --enable)
            mapfile -t COMPREPLY < <(compgen -W "files services dns web hosts" -- "$cur")
            return
            ;;
        --run-as)
            mapfile -t COMPREPLY < <(compgen -u -- "$cur")
            return
            ;;
        --create | --tag | --allow-run | --allow-files) return ;;
        --at-once | --max-failures | --wait-healthy | --chdir | --env | --needs | --results | --stop) return ;;
        --count | --members | --exec-jobs | --group | --attempts | --final-exit-code | --header)
            return
            ;;
        --job-id | --copies | --expires | --limit | --max-jobs | --max-bytes) return ;;
        --state)
            mapfile -t COMPREPLY < <(compgen -W "waiting delayed failed" -- "$cur")
            return
            ;;
    esac

    # The verb, the word behind it, and the socket to ask.
    local i verb="" sub="" socket=()
    for ((i = 1; i < cword; i++)); do
        case ${words[i]} in
            --socket)
                socket=(--socket "${words[i + 1]}")
                ((i++))
                ;;
            --color) ((i++)) ;;
            -*) ;;
            *)
                if [[ -z $verb ]]; then
                    verb=${words[i]}
                elif [[ -z $sub ]]; then
                    sub=${words[i]}
                fi
                ;;
        esac
    done

    if [[ $prev == --to || $prev == --where || $prev == --except* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(hearsay complete recipients "${socket[@]}" 2>/dev/null)" -- "$cur")
        # The shell replaces only what stands behind the last =.
        COMPREPLY=("${COMPREPLY[@]#"${cur%"${cur##*=}"}"}")
        return
    fi
    local choices=""
    case $verb in
        "") choices="$verbs --socket --color --version --help" ;;
        status | doctor | handlers | queues | reload | version) choices="--json" ;;
        links) choices="--json" ;;
        members) choices="$selection --json --watch --reconnect" ;;
        top) choices="--reconnect --interval --count --json" ;;
        clients)
            choices="$selection --local --problems --timeout --json"
            [[ $sub ]] || choices+=" $(hearsay complete topics "${socket[@]}" 2>/dev/null)"
            ;;
        drain) choices="--timeout --force --undo" ;;
        services | duties) choices="--json --watch" ;;
        once | hold)
            case $prev in
                --) choices=$(compgen -c -- "$cur") ;;
                --prefer) choices=$(hearsay complete members "${socket[@]}" 2>/dev/null) ;;
                --among | --within | --grace) ;;
                *) choices="--prefer --among $([[ $verb == once ]] && echo --within || echo --grace)" ;;
            esac
            ;;
        ping)
            choices="--count --interval --json"
            [[ $sub ]] || choices+=" $(hearsay complete members "${socket[@]}" 2>/dev/null)"
            ;;
        tags)
            case $sub in
                "") choices="set remove --json" ;;
                remove) choices="--persist --json $(hearsay complete tags "${socket[@]}" 2>/dev/null)" ;;
                *) choices="--persist --json" ;;
            esac
            ;;
        connect) [[ $sub ]] || _known_hosts_real -- "$cur" ;;
        disconnect)
            [[ $sub ]] || choices=$(hearsay complete neighbours "${socket[@]}" 2>/dev/null)
            ;;
        publish)
            choices="$selection --dry-run --sealed --header --lines --lifetime --ttl --delay --job-id --copies --queue
                --no-wait --json"
            [[ $sub ]] || choices+=" $(hearsay complete topics "${socket[@]}" 2>/dev/null)"
            ;;
        subscribe)
            choices="$streams --raw --lines --since --ordered --follow --queue --group --attempts --confirm-timeout
                --final-exit-code --grace --cut-off-wait
                $(hearsay complete topics "${socket[@]}" 2>/dev/null)"
            [[ $prev != --queue ]] || choices=$(hearsay complete queues "${socket[@]}" 2>/dev/null)
            ;;
        events) choices="$streams --once" ;;
        ask)
            choices="$selection --dry-run --sealed --one --retry --header --timeout --json"
            [[ $sub ]] || choices+=" $(hearsay complete topics "${socket[@]}" 2>/dev/null)"
            ;;
        run)
            choices="$selection --dry-run --sealed --later --at-once --timeout --results --stop --json
                --pause --max-failures --wait-reboot --wait-healthy --wait-timeout
                --live --stdin --script --chdir --env --needs --needs-nothing --list"
            [[ $prev != -- ]] || choices=$(compgen -c -- "$cur")
            ;;
        share)
            choices="$selection --dry-run --sealed --lifetime --ttl --as --force --in-place --no-in-place --no-wait --json"
            [[ $cur == -* ]] || { _filedir; return; }
            ;;
        files) choices="--remove --everywhere --json" ;;
        answer) choices="--exec-jobs --drain-timeout --header --exec" ;;
        set)
            choices="--for --ttl --json --while-running"
            [[ $sub ]] || choices+=" $(hearsay complete keys "${socket[@]}" 2>/dev/null)"
            ;;
        get) choices="--watch --reconnect --raw --json $(hearsay complete keys "${socket[@]}" 2>/dev/null)" ;;
        rights) choices="--group --topic --json $(compgen -u)" ;;
        queue)
            case $sub in
                "") choices="list show create set pause resume delete retry release cancel purge import retire" ;;
                show) choices="--state --limit --raw --json" ;;
                create) choices="--since --max-jobs --max-bytes --expires --holder --auto-holders --json" ;;
                set) choices="--attempts --max-jobs --max-bytes --expires --json" ;;
                retry) choices="--now --json" ;;
                cancel) choices="--stop --json" ;;
                delete) choices="--yes --json" ;;
                purge) choices="--state --yes --json" ;;
                import)
                    choices="--queue --json"
                    _filedir
                    ;;
                retire) choices="--timeout --undo --json" ;;
                *) choices="--json" ;;
            esac
            case $prev in
                --holder) choices=$(hearsay complete members "${socket[@]}" 2>/dev/null) ;;
                list | import | retire) ;;
                "$sub") choices+=" $(hearsay complete queues "${socket[@]}" 2>/dev/null)" ;;
            esac
            ;;
        groups) choices="--leave --json" ;;
        kept) choices="--json $(hearsay complete topics "${socket[@]}" 2>/dev/null)" ;;
        withdraw) choices="--topic --json $(hearsay complete kept "${socket[@]}" 2>/dev/null)" ;;
        unset) choices="--json $(hearsay complete keys "${socket[@]}" 2>/dev/null)" ;;
        key)
            choices="--json"
            [[ $sub ]] || choices+=" show"
            ;;
        network)
            case $sub in
                "") choices="create open join token show export leave rotate ban unban accept role allow restrict rules keeper trust" ;;
                export) choices="--queues" ;;
                join) choices="--seed --token-file --json" ;;
                token) choices="--new --role --expires --passing --json" ;;
                ban | unban | accept | role)
                    choices="--yes --remove --name $(hearsay complete hosts "${socket[@]}" 2>/dev/null)"
                    ;;
                allow) choices="--everyone $(hearsay complete topics "${socket[@]}" 2>/dev/null)" ;;
                restrict) choices="--remove $(hearsay complete topics "${socket[@]}" 2>/dev/null)" ;;
                keeper) choices="create follow export import --recover --json" ;;
                create | show | rules | trust) choices="--json" ;;
                rotate) choices="add promote finish --wait --force --json" ;;
            esac
            ;;
        config)
            case $sub in
                "") choices="check show harden" ;;
                harden)
                    choices="--dry-run"
                    _filedir toml
                    ;;
                *)
                    choices="--json"
                    _filedir toml
                    ;;
            esac
            ;;
        setup)
            choices="--create --join --token-file --seed --tag --allow-run --run-as --allow-files --add --enable
                --no-start --dry-run --json"
            ;;
        backup | restore)
            choices="--json"
            [[ $verb == backup ]] || choices+=" --user --config"
            _filedir
            ;;
        prepare-image) choices="--dry-run --keep-token --delete-keeper-key --delete-jobs --user --config" ;;
        wait) choices="--members --synced --timeout" ;;
        check) choices="--members --copies --programs --json" ;;
    esac
    local found
    mapfile -t found < <(compgen -W "$choices" -- "$cur")
    COMPREPLY+=("${found[@]}")
    __ltrim_colon_completions "$cur"
} &&
    complete -F _hearsay hearsay
