# Reads Go test files, and prints "|^TestName$" for each test whose own body starts a goroutine.
# make race-short appends this to a pattern for go test -run.

/^func / {
	test = $2
	sub(/\(.*/, "", test)
}

test ~ /^Test/ && /^\t+go |\.Go\(/ {
	printf "|^%s$", test
	test = ""
}
