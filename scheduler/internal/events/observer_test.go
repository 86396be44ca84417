package events

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/recovery"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// story is a real model of a cluster that writes through a log.
type story struct {
	t        *testing.T
	ctx      context.Context
	kv       storage.KV
	log      *Log
	model    *cluster.Cluster
	observer *Observer
	recovery recovery.Status
	seen     uint64
}

func tell(t *testing.T, steps func(*story)) {
	synctest.Test(t, func(t *testing.T) {
		s := &story{t: t, ctx: t.Context(), kv: storage.NewMemory()}
		require.NoError(t, storage.Replace(s.ctx, s.kv, storage.Put(storage.BootstrapPath, storage.EncodeNumber(1))))
		s.elect()
		steps(s)
	})
}

func (s *story) elect() {
	var err error
	s.log = open(s.ctx, s.kv)
	s.model, err = cluster.Load(s.ctx, cluster.Options{KV: s.log, Issued: func(uint64) bool { return true }, Env: env.Real(), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(s.t, err)
	s.observer = &Observer{Log: s.log, Stores: s.model.Stores, Recovery: func() recovery.Status { return s.recovery }}
}

func (s *story) start(id uint64, address string) {
	require.NoError(s.t, s.model.PutStore(s.ctx, &metapb.Store{Id: id, Address: address, StartTimestamp: time.Now().Unix()}))
	s.beat(id)
}

func (s *story) beat(id uint64) {
	_, err := s.model.StoreHeartbeat(&pdpb.StoreStats{StoreId: id})
	require.NoError(s.t, err)
}

func (s *story) pass(d time.Duration) {
	time.Sleep(d) //sleep: the clock is simulated
	s.observer.step(s.ctx)
}

// expect checks the events since its last call.
func (s *story) expect(want ...string) {
	s.t.Helper()
	require.Equal(s.t, want, s.news())
}

func (s *story) news() []string {
	s.observer.step(s.ctx)
	page := read(s.t, s.log, admin.EventQuery{After: &s.seen, Limit: 1000})
	s.seen = page.Next
	return texts(page.Events)
}

func TestTheLifeOfAStore(t *testing.T) {
	tell(t, func(s *story) {
		s.start(1, "a:1")
		s.start(1, "a:1")
		s.expect("store 1 registered at a:1 (release unknown, labels none)")
		s.pass(time.Second)
		s.start(1, "a:1")
		s.pass(time.Second)
		s.start(1, "b:1")
		s.expect("store 1 restarted", "store 1 restarted with address b:1 (was a:1)")
		for range 2 {
			require.NoError(t, s.model.SetLabels(s.ctx, 1, []*metapb.StoreLabel{{Key: "zone", Value: "x"}}, false))
		}
		s.expect("store 1 has the labels zone=x (was none)")

		s.pass(cluster.DisconnectedAfter + time.Second)
		require.NoError(t, s.model.SaveHeartbeats(s.ctx))
		s.expect("store 1 is disconnected: no heartbeat for 20s")
		s.elect()
		s.expect()
		s.pass(time.Minute)
		s.expect()
		s.pass(cluster.DownAfter)
		s.expect("store 1 is down: no heartbeat for 30m0s")
		s.elect()
		s.pass(time.Minute)
		s.expect()
		s.beat(1)
		s.expect("store 1 is back")

		require.NoError(t, s.model.RemoveStore(s.ctx, 1))
		require.NoError(t, s.model.KeepStore(s.ctx, 1))
		require.NoError(t, s.model.RemoveStore(s.ctx, 1))
		_, err := s.model.FinishRemovals(s.ctx)
		require.NoError(t, err)
		s.pass(time.Hour)
		_, _, err = s.model.ForgetRemoved(s.ctx)
		require.NoError(t, err)
		s.expect("store 1 is being removed", "store 1 stays: its removal is canceled", "store 1 is being removed",
			"store 1 holds no more replicas, and is removed permanently", "store 1 is dropped from the lists of stores")

		s.start(2, "c:1")
		s.news()
		require.NoError(t, s.model.Destroy(s.ctx, []uint64{2}))
		s.expect("store 2 is declared lost by a recovery, and is removed permanently")
	})
}

func TestAFlappingStoreCostsTwelveEventsAnHour(t *testing.T) {
	tell(t, func(s *story) {
		s.start(1, "a:1")
		s.news()
		for range 100 {
			s.pass(30 * time.Second)
			s.start(1, "a:1")
			s.pass(0)
		}
		news := s.news()
		require.Len(t, news, flapAllowance+1)
		require.Contains(t, news[flapAllowance], "store 1 is flapping")
		s.start(1, "b:1")
		s.expect("store 1 registered again with address b:1 (was a:1)")
		s.pass(time.Minute)
		s.expect()
		s.pass(10 * time.Minute)
		s.expect("store 1 restarted, disconnected or came back 291 more times", "store 1 is disconnected: no heartbeat for 20s")
	})
}

func TestTheStagesOfARecovery(t *testing.T) {
	tell(t, func(s *story) {
		s.recovery = recovery.Status{Lost: []uint64{4}, ID: "ab", Why: "no reports", Plan: &recovery.Survey{Gone: []*metapb.Region{{StartKey: []byte("secret")}}}}
		for _, s.recovery.Stage = range []recovery.Stage{recovery.Collecting, recovery.Planned, recovery.Planned, recovery.Running, recovery.Finished, recovery.Failed} {
			s.pass(time.Second)
		}
		const effects = "regions restored from their remaining replicas: 0, replaced by empty ones: 1, not recoverable: 0"
		s.expect("recovery ab is planned: "+effects, "recovery ab is running", "recovery ab has finished: "+effects,
			"the recovery without the stores [4] has failed: no reports")
	})
}

func TestEverySettingHasItsOldAndNewValue(t *testing.T) {
	tell(t, func(s *story) {
		store := func(text string) {
			require.NoError(t, storage.Replace(s.ctx, s.log, storage.Put(storage.SettingsPath, []byte(text))))
		}
		store(`{"values": {"replication.max-replicas": 5}, "later": {"0": {"rate": "1MiB"}}}`)
		s.expect("later.all.rate changed from unset to 1MiB", "replication.max-replicas changed from 3 (configured) to 5")
		store(`{"later": {"0": {"rate": "1MiB"}}, "schedulers": {"evict-leader-scheduler": {"stores": [1,2]}}}`)
		s.expect("replication.max-replicas changed from 5 to 3 (configured)", "schedulers.evict-leader-scheduler.stores changed from unset to [1,2]")
		store(`{}`)
		s.news()

		many := settings.Changes{StoreLimits: make(map[uint64]settings.StoreLimit)}
		for id := range uint64(1000) {
			many.StoreLimits[id] = settings.StoreLimit{Add: 1}
		}
		text, err := json.Marshal(many)
		require.NoError(t, err)
		store(string(text))
		news := s.news()
		require.Len(t, news, maxDescribed)
		require.Equal(t, fmt.Sprintf("the same change has %d more parts", 1000-maxDescribed+1), news[maxDescribed-1])
	})
}
