package mutants

import "testing"

func TestGatewayHistoriesFitTheSource(t *testing.T) { requireFits(t, GatewayHistories) }
