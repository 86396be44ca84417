package client_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/client"
)

// cuts break the link from the client to a member, which the other members still reach.
var cuts = map[string]func(*fakeMember){"refusing": (*fakeMember).refuse, "dropping": (*fakeMember).drop}

func requireRoute(t *testing.T, s *client.Client, oneOf ...string) string {
	t.Helper()
	_, _, err := s.GetTS(t.Context())
	require.NoError(t, err)
	_, err = s.AllocID(t.Context(), 1)
	require.NoError(t, err)

	addr, err := s.LeaderAddr(t.Context())
	require.NoError(t, err)
	require.Contains(t, oneOf, addr)
	return addr
}

func forEachCut(t *testing.T, test func(t *testing.T, g *group, cut func(addr string))) {
	for name, cut := range cuts {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, first, second, third)
				test(t, g, func(addr string) { cut(g.member(addr)) })
			})
		})
	}
}

func TestClientGoesThroughAFollowerAndReturns(t *testing.T) {
	forEachCut(t, func(t *testing.T, g *group, cut func(string)) {
		s := g.connect(first)
		reopened := reportOnReconnect(t, s)
		requireRoute(t, s, first)

		cut(first)
		began := time.Now()
		through := requireRoute(t, s, second, third)
		require.Less(t, time.Since(began), 3*time.Second)
		_, err := s.Catalog(t.Context())
		require.NoError(t, err)

		pass(time.Minute)
		requireRoute(t, s, through)
		require.EqualValues(t, 1, reopened.Load())
		g.with(func() { require.Equal(t, 2, g.members[first].reports) })

		g.member(first).repair()
		pass(7 * time.Second)
		requireRoute(t, s, first)
		require.EqualValues(t, 2, reopened.Load())
	})
}

func TestDetourSurvivesFurtherChanges(t *testing.T) {
	forEachCut(t, func(t *testing.T, g *group, cut func(string)) {
		cut(first)
		s := g.connect(first, second)
		cut(requireRoute(t, s, second, third))
		last := requireRoute(t, s, second, third)

		g.elect(last)
		began := time.Now()
		requireRoute(t, s, last)
		require.Less(t, time.Since(began), promptly)
	})
}

func TestUnsteadyLinkDoesNotEndADetour(t *testing.T) {
	forEachCut(t, func(t *testing.T, g *group, cut func(string)) {
		cut(first)
		reopened := reportOnReconnect(t, g.connect(second))
		for range 10 {
			g.member(first).repair()
			pass(1500 * time.Millisecond)
			cut(first)
			pass(1500 * time.Millisecond)
		}
		require.Zero(t, reopened.Load())
	})
}

func TestOnlyBrokenLinksAreReported(t *testing.T) {
	forEachCut(t, func(t *testing.T, g *group, cut func(string)) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var stores atomic.Value
		stores.Store([]uint64{})
		go g.connect(first).ReportLinks(ctx, client.LinkSource{Store: 7, UnreachableStores: func() []uint64 { return stores.Load().([]uint64) }})

		requireReport := func(within time.Duration, want ...uint64) {
			t.Helper()
			pass(within)
			g.with(func() {
				require.EqualValues(t, 7, g.links.GetFromStore())
				require.Equal(t, want, slices.Concat(g.links.ClientPorts, g.links.Stores))
				g.links = nil
			})
		}
		for _, addr := range []string{first, third} {
			cut(addr)
			requireReport(10*time.Second, idOf(addr))
			g.member(addr).repair()
			requireReport(3 * time.Second)

			pass(time.Minute)
			g.with(func() { require.Nil(t, g.links) })
		}

		stores.Store([]uint64{4})
		requireReport(time.Second, 4)
	})
}

func TestAGatewayReportsWhileAllLinksWork(t *testing.T) {
	forEachCut(t, func(t *testing.T, g *group, _ func(string)) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go g.connect(first).ReportLinks(ctx, client.LinkSource{Gateway: "g:1"})

		pass(5 * time.Second)
		g.with(func() { require.Equal(t, "g:1", g.links.GetFromGateway()) })
	})
}
