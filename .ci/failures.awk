# Reads the output of go test -v, and prints it without the packages that have passed.

function flush(i) {
	for (i = 0; i < held; i++)
		print lines[i]
	held = 0
}

# The compiler's errors can appear before the output of any package.
/^# |^[^ \t]+\.go:[0-9]+:/ { print; next }

/^ok *\t/ { held = 0; next }
/^\? *\t|^=== PAUSE|^ *--- (PASS|SKIP)/ { next }
{ lines[held++] = $0 }
/^FAIL\t/ { flush() }
END { flush() }
