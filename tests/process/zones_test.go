package process

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyLinksBetweenZonesAreDelayed(t *testing.T) {
	in := func(zone string) *Role {
		return &Role{Process: &Process{}, zone: zone, junctions: []*junction{{links: map[*Role]*Link{}}}}
	}
	scheduler, a, b := in("b"), in("a"), in("b")
	c := Cluster{Scheduler: scheduler, Stores: []*Role{a, b}}
	c.DelayZones(2*time.Second, "a")

	for want, paths := range map[time.Duration][][2]*Role{
		0:           {{nil, a}, {b, scheduler}, {scheduler, b}},
		time.Second: {{nil, b}, {nil, scheduler}, {a, b}, {b, a}, {a, scheduler}},
	} {
		for i, path := range paths {
			require.EqualValues(t, want, path[1].LinksFrom(path[0])[0].delay.Load(), "path %d", i)
		}
	}
}
