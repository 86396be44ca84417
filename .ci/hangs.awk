# Reads the output of go test, and prints where the tests were waiting when their time ran out. That
# is hard to find among the stacks of all goroutines.

/^panic: test timed out/ { timed_out = 1 }
/^(ok|FAIL) *\t/ { timed_out = 0 }
!timed_out { next }

/^goroutine [0-9]+ / { stack = ""; is_test = is_parallel = 0; next }
/^[^ \t]+\.Test[A-Z][^ ]*\(/ { is_test = 1 }
/^testing\.\(\*T\)\.Parallel/ { is_parallel = 1 }
/^\t/ { stack = stack "\n\t" $1 }
/^created by testing\./ && is_test && !is_parallel && ++printed <= 3 { print "a test was waiting at:" stack }
