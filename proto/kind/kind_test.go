package kind_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"
)

// These bytes are in the storage of schedulers.
func TestFieldsArePinned(t *testing.T) {
	s := &metapb.Store{Id: 1}
	require.Zero(t, kind.LevelOf(s.XXX_unrecognized))
	require.Empty(t, kind.Of(s.XXX_unrecognized))
	s.XXX_unrecognized = kind.AppendTimestamp(kind.Append(kind.AppendLevel(nil, 1), kind.Undecided), 7)
	data, err := s.Marshal()
	require.NoError(t, err)
	require.Equal(t, "\x08\x01"+"\x98\xb5\x18\x01"+"\x92\xb5\x18\x09undecided"+"\xa0\xb5\x18\x07", string(data))

	var read metapb.Store
	require.NoError(t, read.Unmarshal(data))
	require.EqualValues(t, 1, kind.LevelOf(read.XXX_unrecognized))
	require.Equal(t, kind.Undecided, kind.Of(read.XXX_unrecognized))
	require.EqualValues(t, 7, kind.TimestampOf(read.XXX_unrecognized))
	read.XXX_unrecognized = kind.Append(read.XXX_unrecognized, kind.Raw)
	require.Equal(t, kind.Raw, kind.Of(read.XXX_unrecognized), "the last value counts")

	require.Zero(t, kind.InForce(read.XXX_unrecognized))
	require.Equal(t, "\xd0\xb5\x18\x02", string(kind.AppendInForce(nil, 2)))
	require.EqualValues(t, 2, kind.InForce(kind.AppendInForce(read.XXX_unrecognized, 2)))
}

func FuzzUnknownFields(f *testing.F) {
	fields := kind.Append(kind.AppendLevel(nil, kind.Level), kind.Transactional)
	for i := range fields {
		f.Add(fields[:i+1])
	}
	f.Add([]byte{0xff, 0xff, 0x01, 0x0b, 0x0c, 0x0d, 1, 2, 3, 4})
	f.Fuzz(func(t *testing.T, b []byte) {
		_ = kind.LevelOf(b)
		if k := kind.Of(b); len(k) > len(b) {
			t.Errorf("%q is not in %x", k, b)
		}
	})
}
