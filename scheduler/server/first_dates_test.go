package server

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/clustertime"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

func TestTheFirstLeaderWaitsForTheDatesOfSlowFounders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ahead = 2 * time.Hour
		began := time.Now()
		c := &hostClocks{
			own: env.Real(), self: "a", log: slog.New(slog.DiscardHandler),
			stores: func() []*cluster.Store { return nil },
			members: func() []member.Info {
				all := []member.Info{{ClientURLs: []string{"http://a:1"}}, {}, {}}
				if time.Since(began) > time.Second {
					all[1].ClientURLs, all[2].ClientURLs = []string{"http://b:1"}, []string{"http://c:1"}
				}
				return all
			},
			ask: func(context.Context, string) *pdpb.GetMembersResponse {
				if time.Since(began) < 2*time.Second {
					return nil
				}
				list := &pdpb.GetMembersResponse{Leader: new(pdpb.Member)}
				extpb.GetMembersResponse(list).AddVitals(extpb.Vitals{Clock: time.Now().Add(-ahead)})
				return list
			},
		}
		c.agreement = clustertime.NewAgreement(time.UnixMilli(0), c.readOwn())

		c.awaitMajority(t.Context(), true)
		require.InDelta(t, ahead, c.ownAhead(), float64(time.Second))
	})
}
