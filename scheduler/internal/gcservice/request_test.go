package gcservice

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func TestOnlyASharedClusterLimitsTheSafePoint(t *testing.T) {
	with := func(state keyspace.State) *keyspace.Index {
		return keyspace.NewIndex(&keyspace.Catalog{Keyspaces: []keyspace.Keyspace{{Prefix: []byte("a"), State: state}}})
	}
	now, earlier := safepoint.Timestamp(noon), safepoint.Timestamp(noon.Add(-time.Hour))
	for name, c := range map[string]struct {
		index *keyspace.Index
		want  uint64
	}{
		"no keyspace": {keyspace.NewIndex(new(keyspace.Catalog)), now},
		"dropped":     {with(keyspace.Tombstone), now},
		"a keyspace":  {with(keyspace.Enabled), earlier},
		"rights":      {keyspace.NewIndex(&keyspace.Catalog{Access: keyspace.Access{Enabled: true}}), earlier},
		"unknown":     {nil, earlier},
	} {
		require.Equal(t, c.want, request{now: now, life: time.Hour, index: c.index}.limit(now), name)
	}
}

func TestUsersLeaveHoldsToOthers(t *testing.T) {
	c := &keyspace.Catalog{Access: keyspace.Access{Enabled: true}}
	r := request{state: new(safepoint.State), now: safepoint.Timestamp(noon), index: keyspace.NewIndex(c)}
	hold := func(n int) error {
		_, err := r.hold(safepoint.Barrier, fmt.Sprint(r.who.User, "-", n), r.now, time.Hour)
		return err
	}
	for user := range maxHoldsOfUsers / maxHoldsOfUser {
		r.who.User = fmt.Sprint(user)
		c.Access.Hold = []string{r.who.User, "late"}
		for n := range maxHoldsOfUser {
			require.NoError(t, hold(n))
		}
		require.ErrorContains(t, hold(maxHoldsOfUser), "release one first")
		require.NoError(t, hold(0), "a renewal needs no room")
	}
	r.who.User = "late"
	require.ErrorContains(t, hold(0), "release one first")
	r.who.Privileged = true
	require.NoError(t, hold(0))
}

func TestOnlyAGatewayHoldsForASnapshotWithoutThePermission(t *testing.T) {
	c := &keyspace.Catalog{Access: keyspace.Access{Enabled: true}}
	r := request{state: new(safepoint.State), now: safepoint.Timestamp(noon), index: keyspace.NewIndex(c)}
	r.who.User = "gateway"
	hold := func(name string) error {
		_, err := r.hold(safepoint.Service, name, r.now, time.Hour)
		return err
	}

	require.ErrorContains(t, hold("etcd-snapshot-1"), "needs the right hold")
	r.gateway = true
	require.ErrorContains(t, hold("report"), "needs the right hold")
	require.NoError(t, hold("etcd-snapshot-1"))

	released, err := r.release(safepoint.Service, "etcd-snapshot-1")
	require.NoError(t, err)
	require.NotNil(t, released)
}
