#!/usr/bin/env bash
# gofmt, go vet, ESLint and tsc on the libraries for Go and Node.js; all but tsc on tests and examples too.
# ESLint and tsc also on the web page.
set -euo pipefail
cd "$(dirname "$0")/../.."

result=0
for module in client/go tests/libraries/drivers/go tests/bench/calls/go tests/bench/sweep/go examples/orders; do
    (cd "$module" && GOCACHE=$OLDPWD/build/go-cache GOPROXY=off go vet ./...) || result=1
    if gofmt -d "$module" | grep .; then result=1; fi
done

# Debian's grpc-go is for builds without modules. Programs with generated code are vetted by libraries_grpc.
gopath=$(mktemp -d)
trap 'rm -r "$gopath"' EXIT
mkdir -p "$gopath/src/hearsay.invalid"
ln -s "$PWD" "$gopath/src/hearsay.invalid/hearsay.git"
GO111MODULE=off GOPATH=$gopath:/usr/share/gocode GOCACHE=$PWD/build/go-cache \
    go vet hearsay.invalid/hearsay.git/client/go/hearsaygrpc || result=1
if gofmt -d examples/prices tests/libraries/grpc | grep .; then result=1; fi

# NODE_PATH: only Debian's build of Node.js looks there by itself.
NODE_PATH=/usr/share/nodejs eslint --format unix client/node tests/libraries tests/bench/calls tests/bench/sweep examples addons/web/page || result=1

# Debian's nodejs has Node's types. Other builds have npm instead; TypeScript 4.8 reads this version.
types=/usr/share/nodejs/@types
if [ ! -d $types/node ]; then
    types=build/node-types/node_modules/@types
    [ -d $types/node ] || npm install --silent --no-save --prefix build/node-types @types/node@18.11.18
fi
tsc --noEmit --strict --allowJs --checkJs --target es2022 --module commonjs --typeRoots $types --types node \
    client/node/*.js client/node/*.d.ts || result=1
tsc --noEmit --strict --allowJs --checkJs --target es2022 --moduleResolution node --lib es2022,dom,dom.iterable \
    addons/web/page/*.js addons/web/page/*.d.ts || result=1
exit $result
