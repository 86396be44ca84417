package pd20260609

import (
	"testing"

	"github.com/flotillakv/flotilla/tests/compat/pdsuite"
)

func TestSurface(t *testing.T) {
	pdsuite.RunSurface(t, release(false), func(c *pdsuite.Cluster) (rpc, web pdsuite.Checks) {
		return pdsuite.Checks{
			"UpdateGCSafePointV2": func(t *testing.T) {
				now := c.Now(t)
				if reached, err := c.RPC.UpdateGCSafePointV2(pdsuite.Context(t), 0, now); err != nil || reached != now {
					t.Fatal(reached, err)
				}
			},
			"UpdateServiceSafePointV2": func(t *testing.T) {
				if minimum, err := c.RPC.UpdateServiceSafePointV2(pdsuite.Context(t), 0, "late", 60, 1); err != nil || minimum <= 1 {
					t.Fatal(minimum, err)
				}
			},
			"GetAllMembers": func(t *testing.T) {
				if members, err := c.RPC.GetAllMembers(pdsuite.Context(t)); err != nil || len(members) != 3 || members[2].Name == "" {
					t.Fatal(members, err)
				}
			},
		}, nil
	})
}
