package process

import "testing"

func TestNoTwoOffsetsShareAPort(t *testing.T) {
	owners := map[int]int{}
	for step := offsetStep; step < maxOffset; step += offsetStep {
		offset, claim := offsetAt(step), SchedulerPort+step+offsetStep-1
		for _, port := range append(portsOf(offset, StatusPort-StorePort), claim) {
			if other, taken := owners[port]; taken {
				t.Fatalf("the offsets %d and %d both use port %d", other, offset, port)
			}
			owners[port] = offset
		}
	}
}
