package mutants

import "testing"

func TestNotifyFitsTheSource(t *testing.T) { requireFits(t, Notify) }
