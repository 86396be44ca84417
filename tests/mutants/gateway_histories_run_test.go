//go:build mutants

package mutants

import "testing"

// TestGatewayHistoryMutants plants bugs in the binary that the histories use. Every mutant must be seen.
func TestGatewayHistoryMutants(t *testing.T) {
	s := &suite{"the gateway", "gateway-chaos-mutants", "gateway_histories.go", GatewayHistories, nil, []rig{
		{name: "histories", pkg: "./tests/cluster", run: "TestGatewaysUnderChaos", long: []string{"-gateway-rounds=15"}, processes: true},
	}}
	if survivors := s.run(t); survivors > 0 {
		t.Errorf("%d mutants are not seen", survivors)
	}
}
