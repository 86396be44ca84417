//go:build mutants

package mutants

import "testing"

// TestNotifyMutants plants the bugs of the reports to systemd. Every mutant must be seen.
func TestNotifyMutants(t *testing.T) {
	s := &suite{"the reports to systemd", "notify-mutants", "notify.go", Notify, nil, []rig{
		{name: "process", pkg: "./tests/packages", run: "TestServersNotifySystemd"},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}
