package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// The fake members have only PD's service.
func TestPDHasNoWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, "a:1").connect("a:1")
		err := c.WatchTopology(t.Context(), new(topologypb.WatchRequest), func(resp *topologypb.WatchResponse) { t.Errorf("received %v", resp) })
		require.ErrorIs(t, err, client.ErrNoWatch)
	})
}

func TestFollowingOutlastsALeaderWithoutAWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newGroup(t, "a:1").connect("a:1"), time.Now()
		time.AfterFunc(150*time.Second, c.Close)
		c.FollowTopology(t.Context(), new(topologypb.WatchRequest), func(resp *topologypb.WatchResponse) { t.Errorf("received %v", resp) })
		require.Equal(t, 150*time.Second, time.Since(began))
	})
}
