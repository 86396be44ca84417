package mutants

import "testing"

// TestFeedFitsTheSource: every mutant of the change feed can be planted.
func TestFeedFitsTheSource(t *testing.T) { requireFits(t, Feed) }
