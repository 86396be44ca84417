package worker_test

import (
	"encoding/hex"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// Replicas of different releases compare their hashes, so these must not change.
func TestHashesStayAsTheyAre(t *testing.T) {
	for floor, want := range map[uint64]string{
		0:  "8c4265f89fb39f765c16027b08b4d339093c0da771fb1affea6f3f5a370c4827",
		70: "aa876367171c28b9ecb1cdacae50d64827b055751114bdf25e4af654e2d3af03",
	} {
		r := &metapb.Region{Id: 1, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2}}
		local, applied := apply.InitialState(r, 9, 6)
		applied.Floor = floor
		e, batch := memdb.New(memdb.Options{}), &engine.Batch{}
		batch.Put(engine.Raw, []byte("k"), []byte("v"))
		require.NoError(t, apply.StageStates(batch, local, applied))
		_, err := e.Write(batch)
		require.NoError(t, err)
		view := e.Snapshot()
		sum, err := worker.Hash(t.Context(), apply.Hashing{Region: r, View: view}, func(int) {})
		view.Close()
		require.NoError(t, err)
		if got := hex.EncodeToString(sum); got != want {
			t.Errorf("floor %d: hash %s, want %s", floor, got, want)
		}
	}
}
