# Reads the logs of CI's parts, and prints the seconds, part, package and name of each test that
# go test -v has reported. A test's own time leaves out its parallel subtests, so the longest subtest
# stands for the test if it took longer.

FNR == 1 {
	part = FILENAME
	gsub(/.*\/|\.log$/, "", part)
	split("", seconds)
	split("", names)
}

/^ *--- (PASS|FAIL): / {
	test = $3
	sub(/\/.*/, "", test)
	took = substr($4, 2) + 0
	if (took > seconds[test] + 0) {
		seconds[test] = took
		names[test] = $3
	}
}

/^(ok|FAIL) *\t/ {
	sub(/^github.com\/flotillakv\/flotilla\//, "", $2)
	for (test in names)
		printf "%6.1fs %-10s %s %s\n", seconds[test], part, $2, names[test]
	split("", seconds)
	split("", names)
}
