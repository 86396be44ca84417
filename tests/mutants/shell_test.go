package mutants

import "testing"

// TestShellFitsTheSource: every mutant of kv shell can be planted.
func TestShellFitsTheSource(t *testing.T) { requireFits(t, Shell) }
