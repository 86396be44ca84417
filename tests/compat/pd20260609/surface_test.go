package pd20260609

import (
	"testing"

	"github.com/flotillakv/flotilla/tests/compat/pdsuite"
)

func TestSurface(t *testing.T) {
	pdsuite.RunSurface(t, release(false), func(c *pdsuite.Cluster) (rpc, web pdsuite.Checks) {
		return pdsuite.Checks{
			"GetAllMembers": func(t *testing.T) {
				if members, err := c.RPC.GetAllMembers(pdsuite.Context(t)); err != nil || len(members) != 3 || members[2].Name == "" {
					t.Fatal(members, err)
				}
			},
		}, nil
	})
}
