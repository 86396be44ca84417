//go:build mutants

package mutants

import "testing"

func TestContainerMutants(t *testing.T) {
	s := &suite{"containers", "container-mutants", "containers.go", Containers, nil, []rig{
		{name: "unit", pkg: "./kv/internal/readiness", run: ".", args: brief, below: []string{"kv/internal"}},
		{name: "unit", pkg: "./cmd/flotilla/internal/ready", run: ".", args: brief, below: []string{"cmd"}},
		{name: "unit", pkg: "./kv/client", run: "DialledAgain", args: brief, below: []string{"kv/client"}},
		{name: "unit", pkg: "./scheduler/internal/storecall", run: ".", args: brief, below: []string{"scheduler"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}
