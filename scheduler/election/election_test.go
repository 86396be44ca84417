package election_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const lease = 3 * time.Second

// candidate is an elector whose terms come out of a channel.
type candidate struct {
	*election.Elector
	terms chan term
	stop  func() // and wait
}

type term struct {
	*election.Leadership
	ctx    context.Context
	resign context.CancelFunc
}

func campaign(t *testing.T, kv storage.KV, world env.Env, name string, adjust ...func(*election.Options)) *candidate {
	t.Helper()
	c := &candidate{terms: make(chan term, 10)}
	o := election.Options{
		KV: kv, Value: []byte(name), Own: func(v []byte) bool { return string(v) == name },
		Lease: lease, Env: world, Logger: slog.New(slog.DiscardHandler),
	}
	for _, f := range adjust {
		f(&o)
	}
	c.Elector = election.New(o)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.Run(ctx, func(ctx context.Context, l *election.Leadership) error {
			done, resign := context.WithCancel(ctx)
			c.terms <- term{l, ctx, resign}
			<-done.Done()
			return nil
		})
	}()
	c.stop = func() { cancel(); <-ended }
	t.Cleanup(c.stop)
	return c
}

func (c *candidate) await(t *testing.T) term {
	t.Helper()
	select {
	case l := <-c.terms:
		return l
	case <-time.After(10 * time.Second):
		t.Fatal("nobody leads")
		return term{}
	}
}

func write(t *testing.T, kv storage.KV, l term) error {
	t.Helper()
	_, err := storage.Guarded(kv, l.Guard()).Commit(context.Background(), storage.Txn{Then: []storage.Op{storage.Put("x", nil)}})
	return err
}

func TestOneLeadsAndTheNextFollows(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(time.Unix(1000, 0), 1)
	a := campaign(t, kv, world, "a")
	first := a.await(t)
	b := campaign(t, kv, world, "b")
	wait.Until(t, "b knows that a leads", func() bool { return string(b.Leader()) == "a" })
	require.True(t, first.Valid())
	require.NoError(t, write(t, kv, first))
	require.Empty(t, b.terms)

	a.stop() // gives up at once, without waiting for the lease
	second := b.await(t)
	require.False(t, first.Valid())
	require.ErrorIs(t, write(t, kv, first), storage.ErrGuardLost)
	require.True(t, second.Valid())
	require.NoError(t, write(t, kv, second))
}

// A deposed leader cleans up after itself. It must not take the successor's key.
func TestDeposedLeaderLeavesItsSuccessorAlone(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(time.Unix(1000, 0), 1)
	a := campaign(t, kv, world, "a")
	old := a.await(t)
	kv.Expire(1) // a's lease; a does not know
	b := campaign(t, kv, world, "b")
	awaitEnd(t, old)
	require.False(t, old.Valid())
	next := make(chan term, 2)
	for _, c := range []*candidate{a, b} {
		go func() {
			select {
			case l := <-c.terms:
				next <- l
			case <-t.Context().Done():
			}
		}()
	}
	successor := <-next
	require.True(t, successor.Valid())
	require.NoError(t, write(t, kv, successor))
	require.ErrorIs(t, write(t, kv, old), storage.ErrGuardLost)
	require.False(t, old.Valid(), "a term that has ended never comes back")
}

func TestKeyOfAnEarlierLifeIsNotWaitedFor(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(time.Unix(1000, 0), 1)
	l, err := kv.Grant(t.Context(), lease)
	require.NoError(t, err)
	_, err = kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{{Key: storage.LeaderPath, Value: []byte("a"), Lease: l.ID()}}})
	require.NoError(t, err)
	require.True(t, campaign(t, kv, world, "a").await(t).Valid())
}

// stalledLease is a KV whose leases cannot be renewed any more.
type stalledLease struct {
	storage.KV
	err error
}

func (s *stalledLease) Grant(ctx context.Context, ttl time.Duration) (storage.Lease, error) {
	l, err := s.KV.Grant(ctx, ttl)
	return &stalled{l, s}, err
}

type stalled struct {
	storage.Lease
	s *stalledLease
}

func (l *stalled) Renew(ctx context.Context) error {
	if l.s.err != nil {
		return l.s.err
	}
	return l.Lease.Renew(ctx)
}

// The lease may end elsewhere without a word reaching us. Its holder must have
// stopped before.
func TestLeadershipEndsBeforeItsLease(t *testing.T) {
	kv, world := &stalledLease{KV: storage.NewMemory()}, env.NewVirtual(time.Unix(1000, 0), 1)
	l := campaign(t, kv, world, "a").await(t)
	require.NoError(t, world.AwaitSleepers(t.Context(), 1))
	world.Advance(lease / 3)
	require.NoError(t, world.AwaitSleepers(t.Context(), 1))
	world.Advance(lease / 3)
	require.NoError(t, world.AwaitSleepers(t.Context(), 1))
	require.True(t, l.Valid(), "renewed")

	kv.err = errors.New("no answer")
	world.Advance(lease - lease/10 - time.Millisecond) // since the last renewal was sent
	require.True(t, l.Valid())
	world.Advance(time.Millisecond)
	require.False(t, l.Valid())
	require.NoError(t, world.AwaitSleepers(t.Context(), 1))
	world.Advance(lease / 3) // the renewer looks again and gives up
	awaitEnd(t, l)
}

func awaitEnd(t *testing.T, l term) {
	t.Helper()
	select {
	case <-l.ctx.Done():
	case <-time.After(10 * time.Second):
		t.Fatal("the term does not end")
	}
}

// Two find the key free at the same moment.
func TestSlowerClaimIsRefused(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(time.Unix(1000, 0), 1)
	kv.BeforeCommit(func(storage.Txn) error {
		kv.BeforeCommit(nil)
		_, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.LeaderPath, []byte("b"))}})
		return err
	})
	a := campaign(t, kv, world, "a")
	wait.Until(t, "a knows that b leads", func() bool { return string(a.Leader()) == "b" })
	require.Empty(t, a.terms)
}

func TestLeaderWhoReturnsLetsOthersLead(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(time.Unix(1000, 0), 1)
	a := campaign(t, kv, world, "a")
	first := a.await(t)
	first.resign()
	second := a.await(t)
	require.False(t, first.Valid())
	require.True(t, second.Valid())
	require.NotEqual(t, first.Guard(), second.Guard())
}
