package mutants

import "testing"

func TestHTTPFitsTheSource(t *testing.T) { requireFits(t, HTTP) }
