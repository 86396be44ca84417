package txn_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// steps is a store that lets other tasks run between all steps whose order matters: a
// write is in the engine, then in the table of locks, and then it is answered; a read looks
// at the table, and then takes its view. Some writes are answered by a leader of before and
// applied here later; reads wait for them.
type steps struct {
	*store
	env env.Env

	mu      sync.Mutex
	pending []env.Event // writes that are not applied yet
}

// pause lets others run.
func (s *steps) pause() {
	e := env.NewEvent(s.env)
	e.Wake()
	_ = e.Wait(context.Background())
}

func (s *steps) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	s.mu.Lock()
	pending := slices.Clone(s.pending)
	s.mu.Unlock()
	for _, applied := range pending {
		if err := applied.Wait(ctx); err != nil {
			return nil, err
		}
	}
	fresh, err := s.store.Snapshot(ctx, ref, o)
	if err != nil {
		return nil, err
	}
	fresh.Close()
	s.pause()
	view, err := s.store.Snapshot(ctx, ref, backend.Read{})
	s.pause()
	return view, err
}

func (s *steps) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	applied, early := env.NewEvent(s.env), s.env.Rand().IntN(3) == 0
	s.env.Go(func() {
		s.mu.Lock()
		s.pending = append(s.pending, applied)
		s.mu.Unlock()
		if early {
			done(nil)
			s.pause()
		}
		err := s.local[ref.Region].Write(context.Background(), ref, w)
		s.pause()
		s.locks.Applied(w.Batch.Ops())
		s.pause()
		applied.Wake()
		s.mu.Lock()
		s.pending = slices.DeleteFunc(s.pending, func(e env.Event) bool { return e == applied })
		s.mu.Unlock()
		if !early {
			done(err)
		}
	})
}

// bank moves money between accounts in two regions. Some clients leave their transactions
// half done, and everybody ends the locks that are in the way.
type bank struct {
	*steps
	kv       *txn.KV
	t        *testing.T
	accounts [][]byte

	clock uint64 // and what follows: under mu
	seen  []balance
	moved int
}

type balance struct {
	at      uint64
	account []byte
	sum     int
}

const opening = 100 // of each account

func newBank(t *testing.T, e env.Env, locksInMemory int) *bank {
	b := &bank{steps: &steps{store: newStore(t, locksInMemory), env: e}, t: t}
	b.split([]byte("m"))
	b.kv = txn.New(b.steps, txn.Options{Env: e, Locks: b.locks})
	return b
}

// The order of all steps is drawn from a seed.
func TestBankInEveryOrder(t *testing.T) {
	for seed := range uint64(testlength.Rounds(200)) {
		world := env.NewCoroutines(time.Unix(0, 0), seed)
		b := newBank(t, world, int(seed%4))
		require.NoError(t, world.Run(func() { b.run(3, 6) }), "seed %d", seed)
		world.Close()
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// The same on all processors.
func TestBankAtOnce(t *testing.T) { newBank(t, env.Real(), 3).run(4, 50) }

func (b *bank) run(tellers, transfers int) {
	b.accounts = [][]byte{[]byte("a"), []byte("b"), []byte("y"), []byte("z")}
	p := write(b.now(), "a", "b", "y", "z")
	for i := range p.Mutations {
		p.Mutations[i].Value = strconv.AppendInt(nil, opening, 10)
	}
	b.write(p, true)

	home := make([]env.Event, tellers)
	for i := range home {
		home[i] = env.NewEvent(b.env)
		b.env.Go(func() {
			defer home[i].Wake()
			for range transfers {
				b.transfer()
				b.audit()
			}
		})
	}
	for _, e := range home {
		_ = e.Wait(context.Background())
	}
	for _, s := range b.seen {
		if again := b.balance(s.at, s.account); again != s.sum {
			b.t.Errorf("at %d account %s had %d, and later %d", s.at, s.account, s.sum, again)
		}
	}
	if b.moved < 2 { // the first one opens the accounts
		b.t.Error("no transaction was committed")
	}
}

// now returns a new timestamp.
func (b *bank) now() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clock++
	return b.clock
}

// audit compares the sum of all accounts at one time with what it was at first.
func (b *bank) audit() {
	at, sum := b.now(), 0
	for _, account := range b.accounts {
		s := balance{at, account, b.balance(at, account)}
		sum += s.sum
		b.mu.Lock()
		b.seen = append(b.seen, s)
		b.mu.Unlock()
	}
	if sum != opening*len(b.accounts) {
		b.t.Errorf("at %d there are %d", at, sum)
	}
}

func (b *bank) balance(at uint64, account []byte) int {
	for {
		p, found, err := b.kv.Get(context.Background(), b.one(account), txn.Read{At: at}, account)
		var locked *percolator.Locked
		switch {
		case errors.As(err, &locked):
			b.end(locked)
			continue
		case err != nil || !found:
			b.t.Errorf("account %s: found %t, %v", account, found, err)
			return 0
		}
		sum, err := strconv.Atoi(string(p.Value))
		if err != nil {
			b.t.Error(err)
		}
		return sum
	}
}

// end asks for the fate of a transaction, and does not always wait until it is decided.
func (b *bank) end(l *percolator.Locked) {
	c := percolator.CheckStatus{Primary: l.Lock.Primary, Start: l.Lock.Start, RollbackIfNotExist: true}
	if b.env.Rand().IntN(4) == 0 {
		c.Now = percolator.Newest
	}
	s, err := b.kv.CheckStatus(context.Background(), b.one(c.Primary), c)
	if err != nil {
		b.t.Error(err)
	}
	if err != nil || s.TTL > 0 {
		return
	}
	fate := []txn.Resolution{{Start: c.Start, Commit: s.Commit}}
	if err := b.kv.ResolveLocks(context.Background(), b.one(l.Key), fate, [][]byte{l.Key}); err != nil {
		b.t.Error(err)
	}
}

func (b *bank) transfer() {
	order := b.env.Rand().Perm(len(b.accounts))
	from, to := b.accounts[order[0]], b.accounts[order[1]]
	p, amount := write(b.now(), string(from), string(to)), 1+b.env.Rand().IntN(20)
	p.Mutations[0].Value = strconv.AppendInt(nil, int64(b.balance(p.Start, from)-amount), 10)
	p.Mutations[1].Value = strconv.AppendInt(nil, int64(b.balance(p.Start, to)+amount), 10)
	b.write(p, b.env.Rand().IntN(3) > 0)
}

// write commits a transaction if it can. Without finish it ends after the primary key.
func (b *bank) write(p percolator.Prewrite, finish bool) {
	locked := true
	b.each(keysOf(p), func(ref region.Ref, keys [][]byte) {
		locked = locked && errOf(b.kv.Prewrite(context.Background(), ref, only(p, keys))) == nil
	})
	if !locked {
		return // others clean up
	}
	commit := b.now()
	for i, u := range p.Mutations {
		_, err := b.kv.Commit(context.Background(), b.one(u.Key), p.Start, commit, [][]byte{u.Key})
		if err != nil {
			if i > 0 {
				b.t.Errorf("the primary key is committed, another is not: %v", err)
			}
			return // somebody has rolled it back
		}
		if i == 0 {
			b.mu.Lock()
			b.moved++
			b.mu.Unlock()
		}
		if !finish {
			return
		}
	}
}
