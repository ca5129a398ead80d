#!/usr/bin/env bash
# Tries what the test plan in README.md says was tried, on the rows of these releases and architectures, and prints
# the table with a verdict for each row. What has passed at this commit is noted in build/tried and not done again.
# Usage: platforms.sh FOLDER "RELEASE..." "ARCH..." [KEY] (as root; TRIALS=REGEX: only those that match)
set -euo pipefail
cd "$(dirname "$0")/../.."
folder=$1 releases=$2 arches=$3 key=${4:-}
here=tests/package notes=$PWD/build/tried/$(git rev-parse --short HEAD)
plan=tests/package/README.md
mkdir -p "$notes"

rows() { sed -n '/^| release | architecture |/,/^$/{/^| /{s/ *| */|/g;p}}' "$plan" | tail -n +2; }

# read_row LINE: sets what the functions below speak of. What is no Debian is served by the packages of the oldest.
read_row() {
    IFS='|' read -r _ system architecture tried how <<<"$1"
    IFS=, read -ra trials <<<"${tried//, /,}"
    release=bookworm arch=${architecture/all three/amd64 arm64 armhf}
    [ "$system" != "Debian 13" ] || release=trixie
}

is_wanted() {
    local each
    for each in $arch; do [[ " $arches " = *" $each "* ]] || return 1; done
    [[ " $releases " = *" $release "* ]]
}

note_of() { local name="$release-$architecture-$1"; echo "$notes/${name// /-}"; }

# packages RELEASE ARCH: those of this commit are in build/deb-RELEASE-ARCH and in the repository.
packages() {
    local stamp=build/deb-$1-$2/built-for
    [ -d "$folder/dists/$1/main/binary-$2" ] && grep -sqxF "$notes $folder" "$stamp" && return
    DEB_BUILD_OPTIONS=nocheck packaging/repo.sh "$folder" "$1" "$2" "$key" && echo "$notes $folder" >"$stamp"
}

# The processors are those of the Raspberry Pi 3 and 2; Debian's armhf promises no vector instructions.
on_its_processor() {
    case $arch in
        "$(dpkg --print-architecture)") "$@" ;;
        arm64) QEMU_CPU=cortex-a53 "$here/emulated.sh" "$@" ;;
        armhf) QEMU_CPU=cortex-a7,neon=off "$here/emulated.sh" "$@" ;;
        *) "$here/emulated.sh" "$@" ;;
    esac
}

try() {
    local check=("$here/check.sh" repo "$folder" "$release" "${arch%% *}")
    local in_root=(packaging/in_root.sh "$release" "$arch") built=build/deb-$release-$arch
    case $1 in
        lintian|upgrades) "${check[@]}" "$1" ;;
        "same bytes twice") "${check[@]}" twice ;;
        "first five minutes") "${check[@]}" README ;;
        "two hosts by apt") "${check[@]}" root && on_its_processor "${check[@]}" apt ;;
        "wrong packages") packages trixie amd64 && "${check[@]}" wrong ;;
        "unit tests") on_its_processor "${in_root[@]}" "$here/units.sh" "$built" "$arch" ;;
        "golden vectors") on_its_processor "${in_root[@]}" "$here/units.sh" "$built" "$arch" vectors ;;
        "old processor") "${in_root[@]}" "$here/units.sh" "$built" "$arch" vectors qemu-x86_64-static -cpu qemu64 ;;
        "no sandbox") "${check[@]}" sandbox ;;
        "dashboard by its schema") "$here/grafana.sh" ;;
        "portable archive") "$here/folder.sh" "$folder"/hearsay-*-"$arch.tar.gz" bare ;;
        "portable archive on an old system") "$here/folder.sh" "$folder"/hearsay-*-"$arch.tar.gz" old ;;
        "FetchContent and pip") on_its_processor "${in_root[@]}" "$here/libraries.sh" "$built" "$arch" ;;
        "one network") "$here/world.sh" python3 "$here/mixed.py" "$release" ;;
        *) echo "$plan names a trial that $0 does not know"; return 1 ;;
    esac
}

try_row() {
    local trial note started verdict
    for trial in "${trials[@]}"; do
        note=$(note_of "$trial") started=$SECONDS verdict=ok
        if [[ ! $trial =~ ${TRIALS:-.} ]] || grep -sqx ok "$note"; then continue; fi
        : >"$note.results"
        RESULTS=$note.results try "$trial" >"$note.log" 2>&1 </dev/null || verdict=FAILED
        ! grep -q '^skipped' "$note.results" || verdict=${verdict/ok/skipped}
        echo "$verdict" >"$note"
        printf '%-8s %s, %s: %s (%d s)\n' "$verdict" "$system" "$architecture" "$trial" $((SECONDS - started))
        [ "$verdict" = ok ] || { tail -n 20 "$note.log"; echo "(all of it is in $note.log)"; }
        [ "$verdict" != FAILED ] || result=1
    done
}

verdict_of_row() {
    local trial failed="" open=()
    for trial in "${trials[@]}"; do
        case $(cat "$(note_of "$trial")" 2>/dev/null) in
            ok) ;;
            FAILED) failed+=", $trial" ;;
            *) open+=(", $trial") ;;
        esac
    done
    local IFS=
    if [ -n "$failed" ]; then echo "FAILED:${failed#,}"
    elif [ ${#open[@]} -eq 0 ]; then echo ok
    elif [ ${#open[@]} -eq ${#trials[@]} ]; then echo "not run"
    else echo "ok, but not run${open[*]}" | sed 's/run,/run:/'
    fi
}

mapfile -t table < <(rows)
wanted=() result=0
for row in "${table[@]}"; do
    read_row "$row"
    if is_wanted; then wanted+=("$row"); fi
done
[ ${#wanted[@]} -gt 0 ] || { echo "platforms: $plan has no row for $releases on $arches; add one" >&2; exit 1; }
for row in "${wanted[@]}"; do
    read_row "$row"
    for each in $arch; do packages "$release" "$each"; done
    try_row
done

echo "| release | architecture | what was tried | how | at ${notes##*/} |"
for row in "${table[@]}"; do
    read_row "$row"
    echo "| $system | $architecture | $tried | $how | $(verdict_of_row) |"
done
[ ${#wanted[@]} -eq ${#table[@]} ] || echo "./dev repo --all --check runs all rows"
exit "$result"
