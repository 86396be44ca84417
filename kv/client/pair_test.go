package client_test

import (
	"cmp"
	"context"
	"iter"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	locks "github.com/flotillakv/flotilla/kv/client/lock"
	"github.com/flotillakv/flotilla/testcluster"
)

func requireCode(t *testing.T, code string, err error) {
	t.Helper()
	require.Error(t, err)
	entry, _ := errcode.Of(err)
	require.Equal(t, code, entry.Code, "%v", err)
}

// awaitContents reads a watch until the contents of a reset have the name of a site.
func awaitContents(t *testing.T, next func() (client.Event, error, bool), name string) {
	t.Helper()
	for reset := false; ; {
		e, err, _ := next()
		require.NoError(t, err)
		if e.Kind == client.EventReset {
			reset = true
			require.NotZero(t, e.DeletedAt)
		}
		if string(e.Value) == name {
			require.True(t, reset && e.Contents)
			return
		}
	}
}

func TestPairFollowsSwitchThereAndBack(t *testing.T) {
	t.Parallel()
	ctx, east, west := startPair(t)
	c := dialPair(ctx, east, west, client.Options{})
	key := []byte("site")

	from, to := client.KeyRange(key)
	next, stop := iter.Pull2(c.Watch(ctx, client.Watch{From: from, To: to}))
	defer stop()
	begun, err, _ := next()
	require.NoError(t, err)
	byHand, err := c.Begin(ctx)
	require.NoError(t, err)

	// The switch comes between the reads and the commit.
	var read []string
	require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
		name, _, err := tx.Get(ctx, key)
		if err != nil {
			return err
		}
		if read = append(read, string(name)); len(read) == 1 {
			east.switchTo(west)
		}
		return tx.Put([]byte("copy"), name)
	}))
	require.Equal(t, []string{"east", "west"}, read)
	copied, _, err := west.Client().Get(ctx, []byte("copy"))
	require.NoError(t, err)
	require.Equal(t, "west", string(copied))
	awaitContents(t, next, "west")

	// A program that has stored its position also continues.
	resumed, stopResumed := iter.Pull2(c.Watch(ctx, client.Watch{From: from, To: to, After: begun.Position}))
	defer stopResumed()
	awaitContents(t, resumed, "west")

	// The client of one cluster gets the error.
	err = east.Client().Put(ctx, key, nil)
	require.ErrorIs(t, err, client.ErrNotServing)
	requireCode(t, errcode.NotServing, err)
	require.NotContains(t, err.Error(), "keyspace")

	var names []string
	for pair, err := range c.RangeTTL(ctx, client.Scan{}) {
		require.NoError(t, err)
		if names = append(names, string(pair.Key)); len(names) == 1 {
			west.switchTo(east)
		}
	}
	require.Equal(t, []string{"copy", "site"}, names)
	require.Equal(t, "east", siteOf(ctx, t, c))
	awaitContents(t, next, "east")

	_, _, err = byHand.Get(ctx, key)
	require.ErrorIs(t, err, client.ErrNotServing)
	require.NotErrorIs(t, err, client.ErrClosed)
}

// pausedPolls is the clock of a client that asks each site for its role only once.
type pausedPolls struct{ env.Env }

func (p pausedPolls) Sleep(ctx context.Context, d time.Duration) error {
	if d == time.Second {
		d = time.Hour
	}
	return p.Env.Sleep(ctx, d)
}

func TestPairThatHasMissedTwoSwitchesRunsAgain(t *testing.T) {
	t.Parallel()
	ctx, east, west := startPair(t)
	c := dialPair(ctx, east, west, client.Options{Env: pausedPolls{env.Real()}})

	runs := 0
	require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
		if runs++; runs == 1 {
			east.switchTo(west)
			west.switchTo(east)
		}
		return tx.Put([]byte("key"), nil)
	}))
	require.Equal(t, 2, runs)
}

func TestRoleHasNoKeyspaces(t *testing.T) {
	t.Parallel()
	s := newSite(t, testcluster.Start(t, testcluster.Stores(1)), "east")
	s.Keyspace("shop")
	s.demote()

	role, err := s.scheduler.Role(t.Context())
	require.NoError(t, err)
	require.Empty(t, role.Keyspaces)
	require.Equal(t, s.role(), role.Standby)
}

func TestPairLeavesSiteThatHangs(t *testing.T) {
	t.Parallel()
	ctx, east, west := startPair(t)
	var hole blackHole
	c := dialPair(ctx, east, west, hole.options())
	require.Equal(t, "east", siteOf(ctx, t, c))

	hole.begin()
	const size = 10_000
	runs, wrote := 0, make(chan error)
	go func() {
		wrote <- c.UpdateWith(ctx, client.TxOptions{Settle: true}, func(tx *client.Tx) error {
			runs++
			return tx.Put([]byte("in doubt"), make([]byte, size))
		})
	}()
	wait.Until(t, "the prewrite is sent", func() bool { return hole.dropped.Load() >= size })
	west.promote(east, false)

	unknown := <-wrote
	requireCode(t, errcode.OutcomeUnknown, unknown)
	require.NotErrorIs(t, unknown, client.ErrNotServing)
	require.Equal(t, 1, runs)
	require.Equal(t, "west", siteOf(ctx, t, c))

	for _, settler := range []*client.Client{c, west.Client()} {
		_, err := settler.Settle(ctx, unknown)
		require.True(t, client.IsOutcomeUnknown(err), "%v", err)
		require.ErrorIs(t, err, client.ErrTooOld)
	}
}

func TestOnlyOneSiteOfPairSettlesCommitInDoubt(t *testing.T) {
	t.Parallel()
	store := startRealStore(t)
	east := newSite(t, store.Cluster, "east")
	r := store.relay(t, client.Options{ClusterID: east.scheduler.ClusterID()})
	r.once(isPrewrite, func(ctx context.Context, q *request) (*response, error) {
		_, err := store.call(ctx, q)
		east.demote() // so the store rejects the repeated prewrite
		return nil, cmp.Or(err, errLost)
	})

	unknown := r.Update(t.Context(), func(tx *client.Tx) error { return tx.Put([]byte("key"), nil) })
	requireCode(t, errcode.OutcomeUnknown, unknown)
	require.NotErrorIs(t, unknown, client.ErrNotServing)

	// This cluster serves reads at the transaction's start, like a site that was promoted before then.
	west := newSite(t, testcluster.Start(t, testcluster.Stores(1)), "west")
	_, err := west.Client().Settle(t.Context(), unknown)
	require.True(t, client.IsOutcomeUnknown(err), "%v", err)

	commit, err := r.Settle(t.Context(), unknown)
	require.NoError(t, err)
	require.NotZero(t, commit)
}

func TestPairNeverUsesLowerNumber(t *testing.T) {
	t.Parallel()
	ctx, east, west := startPair(t)
	c := dialPair(ctx, east, west, client.Options{Budget: time.Second})

	west.promote(east, false) // east still serves
	wait.Until(t, "the client moves", func() bool {
		name, _, _ := c.Get(ctx, []byte("site")) // the budget is short
		return string(name) == "west"
	})

	west.demote()
	wait.Until(t, "the client rejects both sites", func() bool {
		_, _, err := c.Get(ctx, []byte("site"))
		require.Error(t, err)
		return strings.Contains(err.Error(), "promotion 1 has replaced")
	})

	west.do(standby.Request{Action: standby.Resume})
	east.Kill(testcluster.Scheduler)
	require.Equal(t, "west", siteOf(ctx, t, dialPair(ctx, east, west, client.Options{})))
}

// East stands for a cluster that was restored from a backup, and so has no number.
func TestPairIgnoresTheNumberOfAStandby(t *testing.T) {
	t.Parallel()
	ctx, east, west := startPair(t)
	west.promote(east, false)
	west.demote()
	west.do(
		standby.Request{Action: standby.Reload, Empty: true},
		standby.Request{Action: standby.Acquire, Follower: 1},
		standby.Request{Action: standby.Begin, Follower: 1, Position: keyspace.Position{Cluster: 1, At: 1, Load: true}},
	)
	require.Equal(t, "east", siteOf(ctx, t, dialPair(ctx, west, east, client.Options{})))
}

func TestPairUsesRehearsalOnlyOnRequest(t *testing.T) {
	ctx, east, west := startPair(t)
	west.promote(east, true)
	require.Equal(t, "east", siteOf(ctx, t, dialPair(ctx, west, east, client.Options{})))

	t.Setenv("FLOTILLA_REHEARSAL", "true")
	_, err := client.Dial(ctx, []string{east.Endpoint()}, nil, client.Options{OtherSite: []string{west.Endpoint()}})
	requireCode(t, errcode.InvalidConfig, err)

	t.Setenv("FLOTILLA_REHEARSAL", "1")
	require.Equal(t, "west", siteOf(ctx, t, dialPair(ctx, east, west, client.Options{})))
}

func TestLockIsLostInSwitch(t *testing.T) {
	t.Parallel()
	ctx, east, west := startPair(t)
	c := dialPair(ctx, east, west, client.Options{})
	neverRenewed := locks.Options{TTL: time.Hour}
	held, err := locks.Acquire(ctx, c, "lock", neverRenewed)
	require.NoError(t, err)

	acquired := make(chan error, 1)
	go func() {
		l, err := locks.Acquire(ctx, c, "lock", neverRenewed)
		if err == nil {
			err = l.Release()
		}
		acquired <- err
	}()

	east.demote()
	wait.Until(t, "the lock is lost", func() bool { return held.Context().Err() != nil })
	require.ErrorIs(t, context.Cause(held.Context()), locks.ErrLost)

	west.promote(east, false)
	require.NoError(t, <-acquired)
	require.ErrorIs(t, held.Update(ctx, func(*client.Tx) error { return nil }), locks.ErrLost)
	require.ErrorIs(t, held.Release(), locks.ErrLost)
}

// A method that does not pass its call to a site panics, because the client of a pair has no connections.
func TestEveryMethodWorksForPair(t *testing.T) {
	t.Parallel()
	ctx, east, west := startPair(t)
	c := dialPair(ctx, east, west, client.Options{})
	defer c.Close()

	for _, receiver := range []any{c, c.Txn(), c.Internal()} {
		for method, call := range reflect.ValueOf(receiver).Methods() {
			if slices.Contains([]string{"Close", "CommitAfter", "LimitLocks", "LockWrites"}, method.Name) { // the last three use only a Tx
				continue
			}
			var args []reflect.Value
			for in := range call.Type().Ins() {
				args = append(args, argumentOf(ctx, in))
			}
			require.NotPanics(t, func() {
				for _, result := range call.Call(args) {
					if result.Kind() == reflect.Func { // an iterator
						result.Call([]reflect.Value{argumentOf(ctx, result.Type().In(0))})
					}
				}
			}, method.Name)
		}
	}

	c.Close()
	require.ErrorIs(t, c.Put(ctx, []byte("key"), nil), client.ErrClosed)
}

// argumentOf returns a value that passes the checks of most methods. A function returns zero values.
func argumentOf(ctx context.Context, t reflect.Type) reflect.Value {
	switch {
	case t == reflect.TypeFor[context.Context]():
		return reflect.ValueOf(ctx)
	case t == reflect.TypeFor[[]byte]():
		return reflect.ValueOf([]byte("key"))
	case t == reflect.TypeFor[client.Timestamp]():
		return reflect.ValueOf(client.Timestamp(1))
	case t.Kind() == reflect.Func:
		return reflect.MakeFunc(t, func([]reflect.Value) []reflect.Value { return []reflect.Value{reflect.Zero(t.Out(0))} })
	}
	return reflect.Zero(t)
}
