# shellcheck shell=bash
# Sourced after steps.sh: booted hosts that `hearsay setup` has set up, with a service. Host a creates the network.
# shellcheck disable=SC2154

web=web.service.hearsay.internal

# installs_packages HOST DEB...
installs_packages() {
    cp "${@:2}" "${disk[$1]}/home/$operator/" && on "$1" 'sudo apt install -y ./hearsay*.deb'
}

# sets_up HOST OPTIONS: the token travels as a file, as cloud-init or Ansible would bring it.
sets_up() {
    if [ "$1" = a ]; then
        on a "sudo hearsay setup --create office --token-file /root/token $2"
    else
        cp -p "${disk[a]}/root/token" "${disk[$1]}/root/token" &&
            on "$1" "sudo hearsay setup --token-file /root/token $2"
    fi
}

# offers_web HOST: a server on port 8080 that says its host's name, and the service's file.
offers_web() {
    local units=${disk[$1]}/etc/systemd/system
    printf '%s\n' '[Socket]' ListenStream=8080 Accept=yes '[Install]' WantedBy=sockets.target >"$units/web.socket"
    printf '%s\n' '[Unit]' CollectMode=inactive-or-failed '[Service]' 'ExecStart=-/bin/cat /etc/hostname' \
        StandardOutput=socket >"$units/web@.service"
    on_root "$1" 'systemctl enable --now web.socket && echo "port = 8080" >/etc/hearsay/services.d/web.toml'
}

# web_servers HOST: the names of those that answer at the addresses of the service, as that host resolves it.
web_servers() {
    # shellcheck disable=SC2016
    on_root "$1" "getent ahostsv4 $web"' | while read -r address kind _; do
        [ "$kind" != STREAM ] || timeout 2 bash -c "cat </dev/tcp/$address/8080" 2>/dev/null &
    done | sort | paste -sd" "'
}
