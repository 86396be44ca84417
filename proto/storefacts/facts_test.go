package storefacts_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/storefacts"
)

func TestFieldsArePinned(t *testing.T) {
	require.Equal(t, "\xf0\xb6\x18\x01"+"\xf8\xb6\x18\x02"+"\x80\xb7\x18\x03"+"\x88\xb7\x18\x04",
		string(storefacts.Append(nil, storefacts.Facts{Interval: 1, SplitBytes: 2, SplitKeys: 3, MaxBytes: 4})))
}

func TestFactsTravelBesideThePosition(t *testing.T) {
	facts := storefacts.Facts{Interval: 250 * time.Millisecond, SplitBytes: 96 << 20, SplitKeys: 960_000, MaxBytes: 144 << 20}
	sent := &pdpb.StoreStats{StoreId: 1, XXX_unrecognized: storefacts.Append(nil, facts)}
	extpb.StoreStats(sent).AddPosition(7)
	data, err := sent.Marshal()
	require.NoError(t, err)
	var read pdpb.StoreStats
	require.NoError(t, read.Unmarshal(data))
	require.Equal(t, facts, storefacts.Of(read.XXX_unrecognized))
	require.EqualValues(t, 7, (*extpb.StoreStatsFields)(&read.XXX_unrecognized).Position())

	require.Zero(t, storefacts.Of(storefacts.Append(read.XXX_unrecognized, storefacts.Facts{})), "the last facts count")
	require.Zero(t, storefacts.Of(nil), "a store that reports no facts")
	require.Positive(t, storefacts.Of([]byte("\xf0\xb6\x18\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")).Interval, "no overflow")
}
