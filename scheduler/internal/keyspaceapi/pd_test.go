package keyspaceapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

func TestDefaultIsLoadedAtEveryStepOfTheFirstWrite(t *testing.T) {
	with := func(state keyspace.State) *keyspace.Catalog {
		return &keyspace.Catalog{Keyspaces: []keyspace.Keyspace{{Name: keyspace.DefaultName, State: state}}}
	}
	for step, v := range []pdView{
		{new(keyspace.Catalog), kind.Undecided, false},
		{new(keyspace.Catalog), kind.Transactional, true},
		{with(keyspace.Creating), kind.Transactional, false},
		{with(keyspace.Enabled), kind.Transactional, true},
	} {
		k, err := v.withID(keyspace.DefaultID)
		require.NoError(t, err, step)
		require.Equal(t, keyspace.Enabled, k.State, step)
		all, _ := v.from(0, 0)
		require.Len(t, all, 1, step)
	}
	for _, decided := range []kind.Kind{kind.Raw, kind.Transactional} {
		_, err := pdView{new(keyspace.Catalog), decided, false}.named(keyspace.DefaultName)
		require.ErrorContains(t, err, "flotilla keyspace create")
	}
}

func TestPagesHaveEachLoadableKeyspaceOnce(t *testing.T) {
	v := pdView{catalog: new(keyspace.Catalog), kind: kind.Transactional}
	var want []uint32
	for id := range uint32(1000) {
		k := keyspace.Keyspace{ID: id, State: keyspace.Enabled}
		switch id % 5 {
		case 3:
			k.Prefix = []byte("p")
		case 4:
			k.State = keyspace.Creating
		default:
			want = append(want, id)
		}
		v.catalog.Keyspaces = append(v.catalog.Keyspaces, k)
	}
	for _, limit := range []uint32{1, 7, 600, 1<<32 - 1} {
		var got []uint32
		for next := uint32(0); next != 0 || got == nil; {
			var page []*keyspace.Keyspace
			page, next = v.from(next, limit)
			require.NotEmpty(t, page)
			require.LessOrEqual(t, uint32(len(page)), limit)
			for _, k := range page {
				got = append(got, k.ID)
			}
		}
		require.Equal(t, want, got)
	}
}
