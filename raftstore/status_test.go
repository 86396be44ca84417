package raftstore_test

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/snap"
)

// Every name on the status page is written in one way.
func TestStatusNamesAreSnakeCase(t *testing.T) {
	text, err := json.Marshal(raftstore.Status{
		Regions:   []raftstore.RegionStatus{{Members: []raftstore.Member{{}}}},
		Snapshots: snap.Status{Transfers: []snap.Transfer{{}}, Files: []snap.FileStatus{{}}},
	})
	require.NoError(t, err)
	var page any
	require.NoError(t, json.Unmarshal(text, &page))
	names := 0
	var walk func(any)
	walk = func(part any) {
		switch part := part.(type) {
		case map[string]any:
			for name, inside := range part {
				names++
				require.Equal(t, strings.ToLower(name), name)
				walk(inside)
			}
		case []any:
			for _, inside := range part {
				walk(inside)
			}
		}
	}
	walk(page)
	require.Greater(t, names, 60)
}

// The log calls a change what it is: of the role, or of nothing but the leader.
func TestChangesOfRoleAndLeaderAreTold(t *testing.T) {
	m := newManual(t, 3)
	said := &strings.Builder{}
	m.adjust = func(o *raftstore.Options) {
		if o.StoreID == 3 {
			o.Logger = slog.New(slog.NewTextHandler(said, nil))
		}
	}
	m.boot()
	said.Reset()
	m.nodes[0].admin(transferTo(102, 2))
	m.run()
	require.True(t, m.nodes[1].status().Leads)
	require.Contains(t, said.String(), `msg="leader changed" store=3 region=1 peer=103 role=follower`)
	require.NotContains(t, said.String(), "role changed", "it was a follower and is one")
	m.nodes[1].admin(transferTo(103, 3))
	m.run()
	require.Contains(t, said.String(), `msg="role changed" store=3 region=1 peer=103 role=leader`)
}

func TestLedYieldsOnlyTheRegionsThatAStoreLeads(t *testing.T) {
	m := newManual(t, 3).bootPair(2)
	for i, want := range [][]uint64{{source}, {target}, nil} {
		var led []uint64
		for r, applied := range m.nodes[i].store.Led() {
			led = append(led, r.Id)
			require.Equal(t, m.nodes[i].statusOf(r.Id).Applied, applied)
		}
		require.Equal(t, want, led)
	}
}
