#!/usr/bin/env bash
# Repeats tests beside one busy loop for each core, and stops at the first failure.
# `make stress` calls it with a package, a pattern of tests, a count, and further flags of go test.
set -euo pipefail

if [[ -z ${1:-} || ! ${3:-} =~ ^[1-9][0-9]*$ ]]; then
	echo "usage: make stress PKG=./kv/node [RUN=TestName] [COUNT=20] [STRESS_FLAGS=-v]" >&2
	exit 2
fi
package=$1 pattern=${2:-.} count=$3
shift 3

# This also compiles the tests before the load begins.
if ! "${GO:-go}" test -vet=off -list "${pattern%%/*}" "$package" "$@" | grep -E '^(Test|Example|Fuzz)' >/dev/null; then
	echo "found no test in $package that matches $pattern" >&2
	exit 2
fi

# Each loop ends with this script, even if the script is killed.
for _ in $(seq "$(getconf _NPROCESSORS_ONLN)"); do
	while kill -0 $$; do :; done >/dev/null 2>&1 &
done

"${GO:-go}" test -vet=off -failfast -count "$count" -timeout "$((count * 10))m" -run "$pattern" "$package" "$@"
