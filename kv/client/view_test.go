package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// scripted is a client in simulated time, its scheduler, and one region on the stores 1 to 3. Store 1
// leads, and store n is in the zone "zone-n".
type scripted struct {
	*client.Client
	*env.Coroutines
	t *testing.T

	serve      func(ctx context.Context, store uint64, q *request) (*response, error)
	asked      []string // such as "2 stale"
	timestamps int
	lookups    int
	down       bool // the scheduler
}

func newScripted(t *testing.T, o client.Options) *scripted {
	w := &scripted{Coroutines: env.NewCoroutines(time.Unix(1e9, 0), 1), t: t}
	o.Env, o.Transport = w.Coroutines, w
	w.Client = client.New(w, o)
	w.serve = func(context.Context, uint64, *request) (*response, error) { return got(nil), nil }
	t.Cleanup(w.Coroutines.Close)
	return w
}

func (w *scripted) Now() time.Time { return w.Coroutines.Now() }

func (w *scripted) run(f func()) { require.NoError(w.t, w.Run(f)) }

func (w *scripted) Region(context.Context, []byte) (*metapb.Region, *metapb.Peer, error) {
	w.lookups++
	if w.down {
		return nil, nil, errDown
	}
	r := &metapb.Region{Id: 1, Peers: []*metapb.Peer{{Id: 11, StoreId: 1}, {Id: 12, StoreId: 2}, {Id: 13, StoreId: 3}}}
	return r, r.Peers[0], nil
}

func (w *scripted) RegionBefore(context.Context, []byte) (*metapb.Region, *metapb.Peer, error) {
	return nil, nil, errors.ErrUnsupported
}

func (w *scripted) Store(_ context.Context, id uint64) (*metapb.Store, error) {
	return &metapb.Store{Id: id, Labels: []*metapb.StoreLabel{{Key: "zone", Value: fmt.Sprint("zone-", id)}}}, nil
}

func (w *scripted) Timestamp(context.Context) (uint64, error) {
	if w.down {
		return 0, errDown
	}
	w.timestamps++
	return uint64(w.Now().UnixMilli())<<18 + uint64(w.timestamps), nil
}

func (w *scripted) Call(ctx context.Context, store uint64, q *request) (*response, error) {
	asked := fmt.Sprint(store)
	if c := q.GetGet().GetContext(); c.GetStaleRead() {
		asked += " stale"
	} else if c.GetReplicaRead() {
		asked += " follower"
	}
	w.asked = append(w.asked, asked)
	return w.serve(ctx, store, q)
}

func got(e *errorpb.Error) *response {
	return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_Get{Get: &kvrpcpb.GetResponse{RegionError: e}}}
}

func notReady(closed uint64) *response {
	return got(&errorpb.Error{DataIsNotReady: &errorpb.DataIsNotReady{SafeTs: closed}})
}

// view reads one key, and returns the stores that were asked and the age of the data.
func (w *scripted) view(o client.ViewOptions) (asked []string, age time.Duration, err error) {
	w.asked = nil
	began := w.Now()
	w.run(func() {
		err = w.ViewWith(w.t.Context(), o, func(tx *client.Tx) error {
			age = began.Sub(tx.StartTS().Time())
			_, _, err := tx.Get(w.t.Context(), []byte("a"))
			return err
		})
	})
	return w.asked, age, err
}

func (w *scripted) requireAsks(o client.ViewOptions, want ...string) {
	w.t.Helper()
	asked, _, err := w.view(o)
	require.NoError(w.t, err)
	require.Equal(w.t, want, asked)
}

var (
	nearest      = client.ViewOptions{Replica: client.Nearest}
	nearestStale = client.ViewOptions{Replica: client.Nearest, MaxStaleness: time.Minute}
)

func TestViewChoosesItsReplica(t *testing.T) {
	for zone, want := range map[string]string{"": "1", "zone-1": "1", "zone-3": "3 follower", "elsewhere": "1"} {
		newScripted(t, client.Options{Zone: zone}).requireAsks(nearest, want)
	}
	w := newScripted(t, client.Options{Zone: "zone-2"})
	at := client.TimestampOf(w.Now().Add(-time.Hour))
	w.requireAsks(client.ViewOptions{}, "1")
	w.requireAsks(client.ViewOptions{At: at}, "1")
	w.requireAsks(client.ViewOptions{At: at, Replica: client.Nearest}, "2 stale")
	w.requireAsks(client.ViewOptions{MaxStaleness: time.Minute}, "1 stale")
	w.requireAsks(nearestStale, "2 stale")
	seen := map[string]bool{}
	for range 20 {
		asked, _, err := w.view(client.ViewOptions{Replica: client.Follower})
		require.NoError(t, err)
		seen[fmt.Sprint(asked)] = true
		w.requireAsks(client.ViewOptions{Replica: client.Follower}, asked...)
		w.SetNow(w.Now().Add(20 * time.Millisecond))
	}
	require.Equal(t, map[string]bool{"[2 follower]": true, "[3 follower]": true}, seen)

	future := client.TimestampOf(w.Now().Add(time.Hour))
	for _, o := range []client.ViewOptions{{Replica: 3}, {Replica: -1}, {MaxStaleness: -1}, {MaxStaleness: 1, At: at}, {At: future, Replica: client.Follower}} {
		_, _, err := w.view(o)
		require.ErrorAs(t, err, new(*client.Refused), "%+v", o)
	}
}

func TestViewFallsBackToTheLeader(t *testing.T) {
	for name, fail := range map[string]func(ctx context.Context, w *scripted) (*response, error){
		"down":   func(context.Context, *scripted) (*response, error) { return nil, errLost },
		"frozen": func(ctx context.Context, w *scripted) (*response, error) { return nil, w.Sleep(ctx, time.Hour) },
		"older": func(context.Context, *scripted) (*response, error) {
			return got(&errorpb.Error{NotLeader: &errorpb.NotLeader{Leader: &metapb.Peer{Id: 13, StoreId: 3}}}), nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newScripted(t, client.Options{Zone: "zone-2"})
			w.serve = func(ctx context.Context, store uint64, _ *request) (*response, error) {
				if store == 2 {
					return fail(ctx, w)
				}
				return got(nil), nil
			}
			began := w.Now()
			w.requireAsks(nearest, "2 follower", "1")
			require.LessOrEqual(t, w.Now().Sub(began), time.Second)
			w.requireAsks(nearest, "1")
			w.SetNow(w.Now().Add(6 * time.Second))
			w.requireAsks(nearestStale, "2 stale", "1 stale")
			require.Equal(t, 1, w.lookups)
		})
	}

	t.Run("behind", func(t *testing.T) {
		w := newScripted(t, client.Options{Zone: "zone-3"})
		w.serve = func(_ context.Context, store uint64, q *request) (*response, error) {
			if store != 1 {
				return notReady(q.GetGet().Version - 1), nil
			}
			return got(nil), nil
		}
		w.requireAsks(nearestStale, "3 stale", "1 stale")
		w.requireAsks(nearestStale, "3 stale", "1 stale")
	})

	t.Run("it still has a lock that is resolved", func(t *testing.T) {
		w := newScripted(t, client.Options{Zone: "zone-2"})
		w.serve = func(_ context.Context, store uint64, q *request) (*response, error) {
			a := got(nil)
			switch {
			case q.GetCheckTxnStatus() != nil:
				a.Cmd = &tikvpb.BatchCommandsResponse_Response_CheckTxnStatus{CheckTxnStatus: &kvrpcpb.CheckTxnStatusResponse{CommitVersion: 2}}
			case q.GetResolveLock() != nil:
				a.Cmd = &tikvpb.BatchCommandsResponse_Response_ResolveLock{ResolveLock: &kvrpcpb.ResolveLockResponse{}}
			case store == 2:
				a.GetGet().Error = &kvrpcpb.KeyError{Locked: &kvrpcpb.LockInfo{Key: []byte("a"), PrimaryLock: []byte("b"), LockVersion: 1}}
			}
			return a, nil
		}
		w.requireAsks(nearestStale, "2 stale", "1", "1", "1")
	})
}

func TestStaleViewIsNeverOlderThanAsked(t *testing.T) {
	for _, most := range []time.Duration{1, 100 * time.Millisecond, 700 * time.Millisecond, 2 * time.Second, time.Minute, 1<<63 - 1} {
		w := newScripted(t, client.Options{})
		for range 100 {
			_, age, err := w.view(client.ViewOptions{MaxStaleness: most})
			require.NoError(t, err)
			require.True(t, 0 <= age && age <= most, "%v for %v", age, most)
			if most >= time.Minute {
				require.Equal(t, 2500*time.Millisecond, age)
			}
			w.SetNow(w.Now().Add(100 * time.Millisecond))
		}
		if most >= 2*time.Second {
			require.Equal(t, 10, w.timestamps, "one a second")
		}
	}
}

// The leader, and later also the scheduler, is lost. Store 3 has closed a later time than store 2.
func TestStaleViewWithoutALeader(t *testing.T) {
	for _, replica := range []client.Replica{client.Leader, client.Follower, client.Nearest} {
		w := newScripted(t, client.Options{Zone: "zone-2"})
		o, lost := client.ViewOptions{Replica: replica, MaxStaleness: time.Minute}, w.Now()
		w.serve = func(_ context.Context, store uint64, q *request) (*response, error) {
			closed := uint64(client.TimestampOf(lost.Add(-time.Duration(3-store) * time.Second)))
			switch {
			case store == 1:
				return nil, errLost
			case !q.GetGet().Context.StaleRead:
				return got(&errorpb.Error{NotLeader: &errorpb.NotLeader{}}), nil
			case q.GetGet().Version > closed:
				return notReady(closed), nil
			}
			return got(nil), nil
		}
		for _, since := range []time.Duration{0, 10 * time.Second, 30 * time.Second, 59 * time.Second} {
			w.down = since > 10*time.Second
			w.SetNow(lost.Add(since))
			_, age, err := w.view(o)
			require.NoError(t, err)
			require.Equal(t, max(since, 2500*time.Millisecond), age)
		}
		for _, w.down = range []bool{true, false} {
			w.SetNow(w.Now().Add(2 * time.Second))
			_, _, err := w.view(o)
			require.ErrorAs(t, err, new(*client.Unavailable))
		}
	}
}

// Without a leader, followers reject follower reads. That says nothing about their stale reads.
func TestStaleViewAfterRejectedFollowerReads(t *testing.T) {
	w := newScripted(t, client.Options{Budget: time.Second})
	w.serve = func(_ context.Context, store uint64, q *request) (*response, error) {
		switch {
		case store == 1:
			return nil, errLost
		case !q.GetGet().Context.StaleRead:
			return got(&errorpb.Error{NotLeader: &errorpb.NotLeader{}}), nil
		}
		return got(nil), nil
	}
	_, _, err := w.view(client.ViewOptions{Replica: client.Follower})
	require.ErrorAs(t, err, new(*client.Unavailable))
	_, _, err = w.view(client.ViewOptions{Replica: client.Follower, MaxStaleness: time.Minute})
	require.NoError(t, err)
}

// The leader was lost between a prewrite and its commit, so nobody can resolve the lock.
func TestStaleViewReadsBeforeALock(t *testing.T) {
	w := newScripted(t, client.Options{Zone: "zone-2"})
	lock := &kvrpcpb.LockInfo{Key: []byte("a"), PrimaryLock: []byte("a"), LockTtl: 3000}
	lock.LockVersion = uint64(client.TimestampOf(w.Now().Add(-4*time.Second))) + 1
	w.serve = func(_ context.Context, store uint64, q *request) (*response, error) {
		if store == 1 || !q.GetGet().GetContext().GetStaleRead() {
			return nil, errLost
		}
		a := got(nil)
		if q.GetGet().Version >= lock.LockVersion {
			a.GetGet().Error = &kvrpcpb.KeyError{Locked: lock}
		}
		return a, nil
	}
	_, age, err := w.view(nearestStale)
	require.NoError(t, err)
	require.Equal(t, 4*time.Second, age)

	_, _, err = w.view(client.ViewOptions{Replica: client.Nearest, MaxStaleness: 3 * time.Second})
	require.ErrorAs(t, err, new(*client.Unavailable), "the time before the lock is too old")

	w.SetNow(w.Now().Add(10 * time.Second))
	_, _, err = w.view(client.ViewOptions{Replica: client.Nearest, MaxStaleness: time.Hour})
	require.ErrorAs(t, err, new(*client.Unavailable), "an expired lock must be resolved, or it would hold views back for an hour")
}

func TestViewLooksUpAReplicaThatHasMoved(t *testing.T) {
	for _, gone := range []*errorpb.Error{{RegionNotFound: &errorpb.RegionNotFound{}}, {MismatchPeerId: &errorpb.MismatchPeerId{}}} {
		w := newScripted(t, client.Options{Zone: "zone-2"})
		w.serve = func(_ context.Context, store uint64, _ *request) (*response, error) {
			if store == 2 {
				return got(gone), nil
			}
			return got(nil), nil
		}
		w.requireAsks(nearest, "2 follower", "1")
		w.requireAsks(nearest, "1")
		require.Equal(t, 2, w.lookups)
	}
}

func TestViewsOnReplicasOfACluster(t *testing.T) {
	t.Parallel()
	cluster, ctx := testcluster.Start(t), t.Context()
	c := cluster.Client()
	read := func(o client.ViewOptions) (pairs []string, at client.Timestamp) {
		require.NoError(t, c.ViewWith(ctx, o, func(tx *client.Tx) error {
			both, err := tx.BatchGet(ctx, bytesOf("a", "z"))
			if pairs, at = nil, tx.StartTS(); err != nil {
				return err
			}
			assert.Equal(t, both[0], both[1])
			for p, err := range tx.Range(ctx, client.Scan{Reverse: true}) {
				if err != nil {
					return err
				}
				pairs = append(pairs, fmt.Sprintf("%s=%s", p.Key, p.Value))
			}
			return nil
		}))
		return pairs, at
	}
	for _, v := range []string{"1", "2", "3"} {
		if put(ctx, t, c, "a", v, "z", v); v == "2" {
			cluster.SplitTxn([]byte("m"))
		}
		pairs, at := read(client.ViewOptions{Replica: client.Follower})
		require.Equal(t, []string{"z=" + v, "a=" + v}, pairs)
		again, _ := read(client.ViewOptions{Replica: client.Follower, At: at})
		require.Equal(t, pairs, again)
		stale, at := read(client.ViewOptions{Replica: client.Follower, MaxStaleness: time.Minute})
		again, _ = read(client.ViewOptions{At: at})
		require.Equal(t, again, stale)
	}

	// The context of a replica's request has the API version too.
	v2 := cluster.Keyspace("app")
	put(ctx, t, v2, "a", "v2")
	require.NoError(t, v2.ViewWith(ctx, client.ViewOptions{Replica: client.Follower}, func(tx *client.Tx) error {
		require.Equal(t, []string{"a=v2"}, collect(t, tx, client.Scan{Reverse: true}))
		return nil
	}))

	// A store that is down fails LockWaits, but no read.
	cluster.Kill(3)
	_, err := c.LockWaits(ctx)
	require.ErrorAs(t, err, new(*client.Unavailable))
	pairs, _ := read(client.ViewOptions{Replica: client.Follower})
	require.Equal(t, []string{"z=3", "a=3"}, pairs)
}
