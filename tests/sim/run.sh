#!/usr/bin/env bash
# The simulator for people:
# ./dev sim [--seed S] [--seeds COUNT] [--nodes N] [--long] [--scale N [--loss]] [--quality] [--hashes] [CATCH OPTION...]
#   --seed S    everything from this seed: what a failure prints
#   --seeds N   so many random fault plans instead of 200, and load plans, churn plans and stories instead of 16; with --seed S: S and the following
#   --nodes N   in networks of N nodes instead of 2 to 11; a failure needs it again to be replayed
#   --long      2,000 random fault plans, 500 each for load, churn, programs and routes, and 20,000 node-hours; takes hours.
#               It draws a new seed and prints it, unless --seed gives one
#   --scale N   one network of N nodes; prints how well it does; --loss: half of it is killed at once as
#               soon as it has formed, and the other phases are left out
#   --quality   copies, repairs, hops and times of messages, beside those in tests/sim/quality.txt
#   --hashes    the event hashes of ten fault plans: equal before and after a change that only moves code
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/../.."

program=${SIM_TESTS:-build/dev/tests/sim/sim_tests}
arguments=()
is_long=
while [ $# -gt 0 ]; do
    case $1 in
        --seed)
            export HEARSAY_SIM_SEED=${2:?--seed needs a number}
            export HEARSAY_SIM_SEEDS=${HEARSAY_SIM_SEEDS:-1}
            shift ;;
        --seeds) export HEARSAY_SIM_SEEDS=${2:?--seeds needs a number}; shift ;;
        --nodes) export HEARSAY_SIM_NODES=${2:?--nodes needs a number}; shift ;;
        --long) is_long=yes ;;
        --scale)
            export HEARSAY_SIM_SCALE=${2:?--scale needs a number of nodes}
            arguments+=("[.scale]")
            shift ;;
        --hashes) arguments+=("[.hashes]") ;;
        --loss) export HEARSAY_SIM_LOSS_ALONE=1 ;;
        --quality)
            export HEARSAY_SIM_QUALITY=tests/sim/quality.txt
            arguments+=("[.quality]") ;;
        *) arguments+=("$1") ;;
    esac
    shift
done
if [ -n "$is_long" ]; then
    export HEARSAY_SIM_SEED=${HEARSAY_SIM_SEED:-$((1000000 + SRANDOM % 999000000))}
    echo "to repeat this run: ./dev sim --long --seed $HEARSAY_SIM_SEED"
    export HEARSAY_SIM_SEEDS=2000 HEARSAY_SIM_HOURS=20000
    "$program" "[chaos][even],[hours][even]" &
    first=$!
    result=0
    "$program" "[chaos][odd],[hours][odd]" || result=$?
    HEARSAY_SIM_SEEDS=500 "$program" "[invariant],[churn],[programs],[routed]" || result=$?
    env -u HEARSAY_SIM_SEEDS "$program" "[slow_links]" || result=$?
    wait "$first" || result=$?
    exit "$result"
fi
exec "$program" "${arguments[@]}"
