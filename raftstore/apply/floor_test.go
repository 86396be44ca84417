package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/snap"
)

func TestFloorBytes(t *testing.T) {
	data, _ := encodeLines(t, &strings.Builder{}, 3, "delete raw j; unchanged raw k ab; floor 300")
	require.Equal(t, "01010103"+"0d"+"03"+"50"+"ac02"+"44"+"016b"+"026162"+"24"+"016a", fmt.Sprintf("%x", data))

	_, state := InitialState(neighbour(10, "b", "m", 3), 5, 5)
	state.Floor = 300
	b, err := EncodeApplyState(state)
	require.NoError(t, err)
	require.Equal(t, "02"+"ac02"+"01"+"0805"+"120408051005"+"2805", fmt.Sprintf("%x", b))
	back, err := DecodeApplyState(b)
	require.NoError(t, err)
	require.Equal(t, state, back)
	for _, bad := range [][]byte{{2}, {2, 0xac}, {2, 7}, {2, 0, 1}, {2, 7, 2, 7, 1}} {
		_, err := DecodeApplyState(bad)
		require.ErrorAs(t, err, new(*BadState), "%x", bad)
	}
}

// A floor adds one pair to a snapshot message, and a floor of 0 adds nothing.
func TestSnapshotBytes(t *testing.T) {
	s := Snapshot{Region: neighbour(10, "b", "m", 3), Manifest: snap.Manifest{Key: snap.Key{Region: 10, Term: 6, Index: 9}, Bytes: 1 << 20}}
	head := fmt.Sprintf("0a20080a1201621a016d2204080210032a04080b10012a04080c10022a04080d1003"+"10808040"+"1a3f0a11%x122a%x", manifestKey, s.Manifest.Marshal())
	for floor, pair := range map[uint64]string{0: "", 300: fmt.Sprintf("1a1a0a0e%x1208000000000000012c", "flotilla/floor")} {
		s.Floor = floor
		data, err := EncodeSnapshot(s)
		require.NoError(t, err)
		require.Equal(t, head+pair+"2001"+"2a00", fmt.Sprintf("%x", data))
		message := &eraftpb.Snapshot{Data: data, Metadata: &eraftpb.SnapshotMetadata{Term: 6, Index: 9}}
		back, err := DecodeSnapshot(message)
		require.NoError(t, err)
		require.Equal(t, floor, back.Floor)
		if floor != 0 {
			message.Data = []byte(strings.Replace(string(data), "/floor", "/other", 1))
			_, err = DecodeSnapshot(message)
			require.ErrorAs(t, err, new(*BadSnapshot))
		}
	}
}

func TestResetTimeBytes(t *testing.T) {
	c := &Command{Version: 3, ResetTime: 300, Ranges: []engine.Range{{CF: engine.Raw, From: []byte("j")}}}
	require.Equal(t, "01010102"+"08"+"03"+"60"+"ac02"+"34"+"016a"+"00", fmt.Sprintf("%x", AppendWrite(nil, c)))
	_, _, err := (&command{rest: reader{data: []byte{0x64, 7}}}).next()
	require.ErrorAs(t, err, new(*BadEntry), "a reset time with a family")

	for floor, floorBytes := range map[uint64]string{0: "", 7: "0207"} {
		s := Snapshot{Region: neighbour(10, "b", "m", 3), Floor: floor, ResetTime: 300}
		s.Manifest = snap.Manifest{Key: snap.Key{Region: 10, Term: 5, Index: 5}, Bytes: 1 << 20}
		data, err := EncodeSnapshot(s)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprintf("%x", data), fmt.Sprintf("%x1208000000000000012c"+"2001", "flotilla/reset-time"))
		s, err = DecodeSnapshot(&eraftpb.Snapshot{Data: data, Metadata: &eraftpb.SnapshotMetadata{Term: 5, Index: 5}})
		require.NoError(t, err)

		_, state := s.States()
		b, err := EncodeApplyState(state)
		require.NoError(t, err)
		require.Equal(t, "03"+"ac02"+floorBytes+"01"+"0805"+"120408051005"+"2805", fmt.Sprintf("%x", b))
		back, err := DecodeApplyState(b)
		require.NoError(t, err)
		require.Equal(t, state, back)
	}
	for _, bad := range [][]byte{{3}, {3, 0xac}, {3, 7}, {3, 0, 1}, {3, 7, 3, 7, 1}, {2, 7, 3, 7, 1}} {
		_, err := DecodeApplyState(bad)
		require.ErrorAs(t, err, new(*BadState), "%x", bad)
	}
}

// Whatever decodes as an apply state keeps its numbers when it is encoded again.
func FuzzApplyState(f *testing.F) {
	f.Add([]byte{1, 8, 5})
	f.Add([]byte{2, 0xac, 2, 1, 8, 5})
	f.Add([]byte{3, 9, 2, 7, 1, 8, 5})
	f.Fuzz(func(t *testing.T, data []byte) {
		state, err := DecodeApplyState(data)
		if err != nil {
			return
		}
		data, err = EncodeApplyState(state)
		require.NoError(t, err)
		back, err := DecodeApplyState(data)
		require.NoError(t, err)
		require.Equal(t, [3]uint64{state.Floor, state.ResetTime, state.AppliedIndex}, [3]uint64{back.Floor, back.ResetTime, back.AppliedIndex})
	})
}
