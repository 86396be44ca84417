package testlength

import "testing"

// SkipIfShort skips the test under -short, unless the race detector is on.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() && !Race {
		t.Skip("too slow for -short; `make test-all` runs it")
	}
}
