package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// preferring returns six stores whose leaders are in zone a, on stores 1 and 4. Zone c comes next.
func preferring(t *testing.T, staged ...string) *World {
	w := planWorld(t, 6, 60, staged...)
	w.set("leader-zones", `"A,c"`)
	w.rest()
	require.Equal(t, 60, w.ledFrom("a"))
	require.Zero(t, w.copies)
	w.Reset()
	return w
}

func (w *World) ledFrom(zone string) (n int) {
	for _, s := range w.stores {
		if s.zone == zone {
			n += s.leaders
		}
	}
	return n
}

// setZoneUp kills or revives the stores of a zone. The scheduler's probes notice it at once.
func (w *World) setZoneUp(zone string, up bool) {
	for _, s := range w.stores {
		if s.zone != zone {
			continue
		}

		if up {
			w.Revive(s.id)
			w.heartbeat(s)
		} else {
			w.Kill(s.id)
		}
		w.model.SetAnswering(s.id, up)
	}
}

func (w *World) explainsLeader() string {
	v := w.model.View()
	return strings.Join(w.c.ExplainLeaderZone(v, v.Region(w.order[0])), "\n")
}

// replicaIn returns the store of a region's replica in a zone, or 0.
func (w *World) replicaIn(r *cluster.Region, zone string) uint64 {
	for _, p := range r.Meta.Peers {
		if w.store(p.StoreId).zone == zone {
			return p.StoreId
		}
	}
	return 0
}

func TestLeadersLeaveAFailedZoneAndReturnCalmly(t *testing.T) {
	w := preferring(t)
	for _, probation := range []time.Duration{30 * time.Second, time.Minute} {
		w.setZoneUp("a", false)
		w.until(10*time.Second, "leaders in the next zone", func() bool { return w.ledFrom("c") == 60 })
		require.Contains(t, w.explainsLeader(), "does not answer")

		w.setZoneUp("a", true)
		w.Pass(probation - time.Second)
		require.Zero(t, w.ledFrom("a"))
		require.True(t, w.c.ZoneFailed("a"))
		require.Contains(t, w.explainsLeader(), "must stay fit for another")

		w.watch = func(*cluster.Region) {
			require.LessOrEqual(t, len(w.c.Running()), int(w.config.Schedule.LeaderScheduleLimit))
		}
		w.until(10*time.Second, "the leaders' return", func() bool { return w.ledFrom("a") == 60 })
		w.rest()
	}
	require.Zero(t, w.toDead)
}

func TestANewTermDoesNotWaitForAFailedZone(t *testing.T) {
	w := preferring(t)
	w.setZoneUp("a", false)
	w.failOver()
	w.setZoneUp("a", false)
	w.until(cluster.DisconnectedAfter, "leaders in the next zone", func() bool { return w.ledFrom("c") == 60 })
}

func TestAFlappingZoneAttractsNoLeaders(t *testing.T) {
	w := preferring(t)
	w.setZoneUp("a", false)
	w.Pass(5 * time.Second)
	w.setZoneUp("a", true)

	for _, weakness := range slices.Repeat([]fitness.Weakness{0, fitness.StalledDisk}, 10) {
		w.store(1).weakness, w.store(4).weakness = weakness, weakness
		w.Pass(20 * time.Second)
		require.Equal(t, 60, w.ledFrom("c"))
	}
}

func TestOrdersOverrideLeaderZones(t *testing.T) {
	w := preferring(t)
	r := w.regions[w.order[0]]
	o, err := w.c.TransferLeader(r.ID(), w.replicaIn(r, "b"))
	require.NoError(t, err)
	require.Contains(t, o.Then, "prefers another zone")
	w.Pass(9 * time.Minute)
	require.Equal(t, 1, w.ledFrom("b"))
	w.Pass(2 * time.Minute)
	require.Equal(t, 60, w.ledFrom("a"))

	w.change(func(c *settings.Changes) error { return c.Add(settings.EvictLeader, 1) })
	w.Reset()
	w.rest()
	require.Equal(t, w.store(1).replicas, w.ledFrom("c"))
	require.Equal(t, w.store(1).replicas, w.transfers)

	w.change(func(c *settings.Changes) error { return c.Add(settings.GrantLeader, 2) })
	w.settle(time.Minute)
	require.Equal(t, w.store(2).replicas, w.store(2).leaders)
}

func TestNoLeaderPassesThroughAnEvictedStore(t *testing.T) {
	for name, move := range map[string]func(*World){
		"a drain": func(w *World) { w.Remove(1) },
		"a plan":  func(w *World) { w.commit(replace(1, 7)) },
		"a join":  func(w *World) { w.AddStores("a") },
	} {
		for _, zones := range []string{`"a,c"`, `""`} {
			t.Run(name+" with the zones "+zones, func(t *testing.T) {
				w := preferring(t, "a")
				w.set("leader-zones", zones)
				w.change(func(c *settings.Changes) error { return c.Add(settings.EvictLeader, 3) })
				w.settle(time.Minute)

				w.watch = func(*cluster.Region) { require.Zero(t, w.store(3).leaders) }
				move(w)
				w.settle(20 * time.Minute)
				require.NotZero(t, w.copies)
			})
		}
	}
}

func TestAMoveOutOfAPreferredZoneSaysThatItIsUndone(t *testing.T) {
	w := preferring(t)
	w.AddStores("d")
	w.heartbeat(w.store(7))

	for i, zone := range []string{"a", "b", "c"} {
		r := w.regions[w.order[i]]
		o, err := w.c.TransferPeer(t.Context(), r.ID(), w.replicaIn(r, zone), 7)
		require.NoError(t, err)
		require.Equal(t, zone != "b", strings.Contains(o.Then, "replication.leader-zones"), zone)
	}

	w.Pass(11 * time.Minute)
	w.settle(time.Hour)
	require.Equal(t, 2, w.operators["move-to-leader-zone"])
	require.Equal(t, 60, w.ledFrom("a"))
}

func TestMovesKeepLeadersInTheirZone(t *testing.T) {
	for name, move := range map[string]func(*World){
		"a store joins": func(w *World) { w.AddStores("a") },
		"a zone joins":  func(w *World) { w.AddStores("d", "d") },
		"a drain":       func(w *World) { w.Remove(1) },
		"a plan":        func(w *World) { w.commit(replace(1, 7)) },
		"a scatter": func(w *World) {
			w.AddStores("a", "d")
			w.heartbeat(w.store(8))
			w.heartbeat(w.store(9))
			_, err := w.c.Scatter(w.t.Context(), w.order)
			w.must(err)
		},
		"a hot store": func(w *World) {
			w.Each(func(r *cluster.Region) {
				if r.LeadsOn(1) && len(w.traffic) < 10 {
					w.traffic = append(w.traffic, traffic{region: r.ID(), reads: 2000})
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := preferring(t, "a")
			move(w)
			if name != "a scatter" { // it also replaces the replica in zone c, through which a leader would pass
				w.watch = func(*cluster.Region) { require.Equal(t, 60, w.ledFrom("a")+w.ledFrom("c")) }
			}
			w.settle(20 * time.Minute)

			require.NotZero(t, w.copies)
			require.Equal(t, 60, w.ledFrom("a"))
			require.Zero(t, w.operators["prefer-leader-zone"]+w.operators["move-to-leader-zone"], "corrections")
			require.Contains(t, w.says(settings.BalanceHot), "no store has notable traffic")
		})
	}
}

func TestLeadersAreBalancedWithinTheirZone(t *testing.T) {
	w := newWorld(t, "zone")
	w.AddStores("a", "a", "b")
	w.Fill(60, on(1, 2, 3))
	w.set("leader-zones", `"nowhere,a"`)
	w.settle(time.Minute)
	require.Equal(t, []int{30, 30, 30}, []int{w.store(1).leaders, w.store(2).leaders, w.transfers})

	w.set("leader-zones", `""`)
	w.settle(time.Minute)
	require.Equal(t, 20, w.ledFrom("b"))
}

func TestAPreferredZoneIsNotFilledUp(t *testing.T) {
	w := newWorld(t, "zone")
	w.AddStores("a", "b", "c", "d")
	w.store(4).capacity = 4000 * mib
	w.Fill(60, on(1, 2, 3))
	w.set("leader-zones", `"d"`)
	w.settle(15 * time.Minute)
	require.Equal(t, w.store(4).replicas, w.ledFrom("d"))
	require.InDelta(t, 3000*mib, w.store(4).bytes, 300*mib)
}

func TestRandomZonesConverge(t *testing.T) {
	for i := range uint64(4) {
		t.Run(fmt.Sprint("seed ", *seed, " world ", i), func(t *testing.T) {
			config := settings.Default()
			config.Schedule.MergeScheduleLimit = 0
			if i > 0 {
				config.Replication.LocationLabels = []string{"zone"}
			}
			if i == 3 {
				config.Replication.IsolationLevel = "zone"
			}
			w := New(t, Options{Seed: *seed<<8 + i, Config: config})

			names := []string{"a", "b", "c", "d", "e"}[:3+w.rand.IntN(3)]
			for _, zone := range names {
				w.AddStores(slices.Repeat([]string{zone}, 1+w.rand.IntN(3))...)
			}
			w.Fill(60, w.anywhere)
			for _, id := range w.order[:w.rand.IntN(20)] {
				w.traffic = append(w.traffic, traffic{id, 1000, 200})
			}

			for range 2 {
				w.rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
				list := names[:1+w.rand.IntN(len(names))]
				w.set("leader-zones", `"`+strings.Join(list, ",")+`"`)
				w.settle(time.Hour)

				require.Equal(t, 60, w.ledFrom(list[0]))
				w.Each(func(r *cluster.Region) { require.NotZero(t, w.replicaIn(r, list[min(1, len(list)-1)])) })
				w.requireSpread(3 * len(config.Replication.LocationLabels))
			}
		})
	}
}
