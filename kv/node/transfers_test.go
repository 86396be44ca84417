package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/snap"
)

// An idle store reports once for each change, and never to a scheduler of an earlier release, under
// which its own limits apply.
func TestAnIdleStoreReportsOnlyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, snapshots, err := openTransferAgent(snap.Options{
			FS: vfs.NewMem(), Dir: "snap", StoreID: 4, Config: snap.DefaultConfig(), Env: env.Real(), Ranges: apply.Ranges,
		})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		reports := make(chan transferwire.Limits, 100)
		go r.Run(ctx, func(req *pdpb.RegionHeartbeatRequest) {
			report, _ := transferwire.ReportOf(req)
			reports <- report.Limits
		}, func() {})
		reported := func() (list []transferwire.Limits) {
			time.Sleep(10 * time.Second) //sleep: virtual time
			for len(reports) > 0 {
				list = append(list, <-reports)
			}
			return list
		}
		own, paused := r.OwnLimits(), r.OwnLimits()
		paused.Send.AtOnce = 0
		none := extpb.SettingsCopy{Revision: 1, Body: []byte(`{}`)}
		pause := extpb.SettingsCopy{Revision: 2, Body: []byte(`{"changes":{"transfer_limits":{"4":{"send":{"at_once":0}}}}}`)}

		r.Answered(none)
		require.Equal(t, []transferwire.Limits{own}, reported())
		r.Follow(pause)
		require.Equal(t, []transferwire.Limits{paused}, reported())
		r.Answered(none) // overtaken
		r.Answered(pause)
		require.Empty(t, reported())

		r.Pause()
		r.Follow(extpb.SettingsCopy{Revision: 3, Body: none.Body})
		require.Empty(t, reported())
		require.Equal(t, own, wireLimits(snapshots.Status().Limits))
	})
}
