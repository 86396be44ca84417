//go:build mutants

package mutants

import "testing"

// TestShellMutants plants the bugs of kv shell. Every mutant must be seen.
func TestShellMutants(t *testing.T) {
	const commands = "cmd/flotilla/internal/"
	s := &suite{"kv shell", "shell-mutants", "shell.go", Shell, nil, []rig{
		{name: "unit", pkg: "./" + commands + "shell", run: ".", args: brief, below: []string{commands + "shell"}},
		{name: "unit", pkg: "./" + commands + "lineedit", run: ".", args: brief, below: []string{commands + "lineedit/decoder.go"}},
		{name: "terminal", pkg: "./" + commands + "data", run: "TestShell", args: brief, below: []string{commands + "lineedit/terminal.go"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}
