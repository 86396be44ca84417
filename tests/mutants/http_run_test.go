//go:build mutants

package mutants

import "testing"

// TestHTTPMutants plants the bugs of the gateway's HTTP routes. Every mutant must be seen.
func TestHTTPMutants(t *testing.T) {
	s := &suite{"the gateway's HTTP routes", "http-mutants", "http.go", HTTP, nil, []rig{
		{name: "unit", pkg: "./gateway/internal/httpapi", run: "Conditions|IncompleteBody|ForeignPages", args: brief},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}
