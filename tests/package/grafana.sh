#!/usr/bin/env bash
# Debian has no Grafana. So the dashboard is held against the types that Grafana makes of its schema and publishes as
# @grafana/schema: an unknown key, or a value of another kind, fails. tests/web/prometheus_test.py runs its queries.
# Usage: grafana.sh (needs npm and its registry)
set -euo pipefail
cd "$(dirname "$0")/../.."
version=11.6.0 work=$PWD/build/grafana
mkdir -p "$work"
: "${RESULTS:=/dev/null}"
# shellcheck source=tests/package/results.sh
. tests/package/results.sh

npm install --silent --prefix "$work" --ignore-scripts --no-audit --no-fund "@grafana/schema@$version" typescript@5.6.3 ||
    { skip "dashboard: npm cannot fetch Grafana's schema"; exit 0; }
cp tests/package/grafana.ts "$work/"

# is_valid SED_SCRIPT: the dashboard, changed by that.
is_valid() {
    {
        printf 'import type { Checked } from "./grafana"; export const dashboard: Checked = '
        sed "$1" packaging/monitoring/grafana-dashboard.json
    } >"$work/dashboard.ts"
    "$work/node_modules/.bin/tsc" --noEmit --strict --skipLibCheck --lib es2020 "$work/dashboard.ts" >"$work/said"
}

is_valid '' || { fail "dashboard: $(cat "$work/said")"; exit 1; }
for mistake in 's/"gridPos"/"gridPlace"/' 's/"graphMode": "area"/"graphMode": "era"/'; do
    ! is_valid "$mistake" || { fail "dashboard: the schema does not notice $mistake"; exit 1; }
done
pass "dashboard: valid by the schema of Grafana $version; not loaded into a Grafana"
