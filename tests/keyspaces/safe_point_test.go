//lint:file-ignore SA1019 the deprecated call is what JuiceFS uses

package keyspaces

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/tests/rig"
)

func TestWithoutKeyspacesASafePointPastTheLifeTimeIsReported(t *testing.T) {
	c, ctx := startCatalogRig(t, 1, nil), t.Context()
	c.commit(c.dial(""), "a")
	pd := pdpb.NewPDClient(rig.Plaintext(t).Dial(c.Schedulers[0].Addr()))
	move := func(age time.Duration) (shortenedTo string, events []admin.Event) {
		_, err := pd.UpdateGCSafePoint(ctx, &pdpb.UpdateGCSafePointRequest{
			Header: &pdpb.RequestHeader{ClusterId: c.Schedulers[0].ClusterID()}, SafePoint: safepoint.Timestamp(time.Now().Add(-age)),
		})
		require.NoError(t, err)
		state, _, err := c.api.GC(ctx)
		require.NoError(t, err)
		log, _, err := c.api.Events(ctx, admin.EventQuery{Kinds: []string{"gc"}})
		require.NoError(t, err)
		return state.ShortenedTo, log.Events
	}

	shortenedTo, events := move(4 * time.Hour)
	require.Empty(t, shortenedTo)
	require.Empty(t, events)

	shortenedTo, events = move(150 * time.Minute)
	require.Regexp(t, "^2h", shortenedTo)
	require.Len(t, events, 1)
	require.Regexp(t, `a client at 127.0.0.1 has moved the safe point to 2h\S+ ago, although gc.life-time is 3h0m0s`, events[0].Text)

	shortenedTo, events = move(90 * time.Minute)
	require.Regexp(t, "^1h", shortenedTo)
	require.Len(t, events, 1, "there is one event an hour")
}
