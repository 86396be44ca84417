#!/usr/bin/env bash
# Runs each fuzz test below a directory with a number of inputs. `make campaign NAME=fuzz` calls it.
# With a time limit instead, Go's fuzzer sometimes reports its own deadline as a failure.
set -uo pipefail

tests=$(git grep -o '^func Fuzz[A-Za-z0-9_]*' -- "$1/*_test.go") || {
	echo "there is no fuzz test below $1" >&2
	exit 2
}

status=0
while IFS=': ' read -r file _ name; do
	echo "$name in $file"
	go -C "$(dirname "$file")" test -run '^$' -fuzz "^$name\$" -fuzztime "$2x" -fuzzminimizetime 10x || status=1
done <<<"$tests"
exit $status
