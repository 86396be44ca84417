package client_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/client"
)

func put(ctx context.Context, t *testing.T, c *client.Client, pairs ...string) {
	t.Helper()
	require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
		for i := 0; i < len(pairs); i += 2 {
			if err := tx.Put([]byte(pairs[i]), []byte(pairs[i+1])); err != nil {
				return err
			}
		}
		return nil
	}))
}

// values reads keys at one time; a missing key is "-".
func values(ctx context.Context, t *testing.T, c *client.Client, keys ...string) (values []string) {
	t.Helper()
	require.NoError(t, c.View(ctx, func(tx *client.Tx) error {
		for _, k := range keys {
			v, found, err := tx.Get(ctx, []byte(k))
			if err != nil {
				return err
			}
			if !found {
				v = []byte("-")
			}
			values = append(values, string(v))
		}
		return nil
	}))
	return values
}

func TestTransactionOverRegions(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 3, encoded("h"), encoded("p"))
	c := f.client(client.Options{})
	put(ctx, t, c, "a", "1", "k", "2", "z", "")

	require.NoError(t, c.View(ctx, func(old *client.Tx) error {
		require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
			require.NoError(t, tx.Put([]byte("a"), []byte("new")))
			require.NoError(t, tx.Delete([]byte("k")))
			got, err := tx.BatchGet(ctx, [][]byte{[]byte("z"), []byte("a"), []byte("k"), []byte("none")})
			require.NoError(t, err)
			require.Equal(t, [][]byte{{}, []byte("new"), nil, nil}, got, "a transaction reads its own writes")
			v, found, err := tx.Get(ctx, []byte("k"))
			require.NoError(t, err)
			require.False(t, found, "%q", v)
			return nil
		}))
		got, err := old.BatchGet(ctx, [][]byte{[]byte("a"), []byte("k"), []byte("z")})
		require.NoError(t, err)
		require.Equal(t, [][]byte{[]byte("1"), []byte("2"), {}}, got, "a view is as of its start")

		var refused *client.Refused
		require.ErrorAs(t, old.Put([]byte("a"), nil), &refused)
		return nil
	}))
	require.Equal(t, []string{"new", "-", ""}, values(ctx, t, c, "a", "k", "z"))

	failed := errors.New("no")
	require.ErrorIs(t, c.Update(ctx, func(tx *client.Tx) error {
		require.NoError(t, tx.Put([]byte("a"), []byte("never")))
		return failed
	}), failed)
	require.Equal(t, []string{"new"}, values(ctx, t, c, "a"))
}

// Close waits until the locks of a committed transaction are gone.
func TestCloseLeavesNoLocks(t *testing.T) {
	f := newFake(t, 1, encoded("m"))
	c := f.client(client.Options{})
	put(withTimeout(t), t, c, "a", "1", "z", "2")
	c.Close()
	require.Zero(t, f.locks())
	require.ErrorIs(t, c.View(t.Context(), func(tx *client.Tx) error {
		_, _, err := tx.Get(t.Context(), []byte("a"))
		return err
	}), client.ErrClosed)
}

// A region splits while it is being locked: the keys are grouped anew, and what may have
// arrived before says so.
func TestSplitDuringPrewrite(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 2)
	var groups []string
	f.before = func(command any) *errorpb.Error {
		if q, ok := command.(*kvrpcpb.PrewriteRequest); ok {
			if len(groups) == 0 {
				f.cut(encoded("m"))
			}
			groups = append(groups, fmt.Sprintf("%d keys, retry %v", len(q.Mutations), q.Context.IsRetryRequest))
		}
		return nil
	}
	c := f.client(client.Options{})
	put(ctx, t, c, "a", "1", "b", "2", "z", "3")
	require.Equal(t, []string{"3 keys, retry false", "2 keys, retry true", "1 keys, retry true"}, groups)
	require.Equal(t, []string{"1", "2", "3"}, values(ctx, t, c, "a", "b", "z"))
}

// Another transaction is always faster.
func TestConflictsEndWithTheBudget(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	slow, fast := f.client(client.Options{Budget: 50 * time.Millisecond}), f.client(client.Options{})
	err := slow.Update(ctx, func(tx *client.Tx) error {
		put(ctx, t, fast, "a", "fast")
		return tx.Put([]byte("a"), []byte("slow"))
	})
	var unavailable *client.Unavailable
	require.ErrorAs(t, err, &unavailable)
	require.ErrorIs(t, err, client.ErrConflict)
	require.Equal(t, []string{"fast"}, values(ctx, t, fast, "a"))
}

// A store keeps the primary key with each lock, so a long one makes requests shorter.
func TestLongPrimaryKey(t *testing.T) {
	f := newFake(t, 1)
	f.before = func(command any) *errorpb.Error {
		if q, ok := command.(*kvrpcpb.PrewriteRequest); ok {
			require.Less(t, len(q.Mutations)*len(q.PrimaryLock), 2<<20)
		}
		return nil
	}
	c := f.client(client.Options{})
	require.NoError(t, c.Update(withTimeout(t), func(tx *client.Tx) error {
		for i := range 1000 {
			require.NoError(t, tx.Put(fmt.Appendf(nil, "b%d", i), nil))
		}
		return tx.Put(bytes.Repeat([]byte("a"), 8<<10), nil)
	}))
}

// swallowing keeps the first answers to a kind of command from being sent.
func swallowing[T any](n int) func(any) bool {
	return func(command any) bool {
		if _, ok := command.(T); ok {
			n--
			return n >= 0
		}
		return false
	}
}

func TestUnansweredPhasesAreRepeated(t *testing.T) {
	for name, after := range map[string]func(any) bool{
		"prewrite": swallowing[*kvrpcpb.PrewriteRequest](2),
		"commit":   swallowing[*kvrpcpb.CommitRequest](2),
	} {
		t.Run(name, func(t *testing.T) {
			ctx := withTimeout(t)
			f := newFake(t, 1)
			f.after = after
			c := f.client(client.Options{Protocol: client.TwoPhases, Patience: 20 * time.Millisecond})
			tries := 0
			require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
				tries++
				return tx.Put([]byte("a"), []byte("1"))
			}))
			require.Equal(t, 1, tries)
			require.Equal(t, []string{"1"}, values(ctx, t, c, "a"))
		})
	}
}

// In two phases, only a commit of the primary key can leave the outcome open. It stays open until a store
// gives a definite answer, whatever else the stores say.
func TestOutcomeOfATransaction(t *testing.T) {
	for name, c := range map[string]struct {
		lost    func(any) bool // the answers to such commands are lost, and the stores are busy from then on
		unknown bool
	}{
		"prewrite unanswered": {swallowing[*kvrpcpb.PrewriteRequest](1), false},
		"commit unanswered":   {swallowing[*kvrpcpb.CommitRequest](1), true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t, 1)
			f.after = func(command any) bool {
				lost := c.lost(command)
				if lost {
					f.before = busy
				}
				return lost
			}
			kv := f.client(client.Options{Protocol: client.TwoPhases, Patience: 20 * time.Millisecond, Budget: 300 * time.Millisecond})
			err := kv.Update(withTimeout(t), func(tx *client.Tx) error { return tx.Put([]byte("a"), []byte("1")) })
			require.Error(t, err)
			require.Equal(t, c.unknown, client.IsOutcomeUnknown(err), "%v", err)
		})
	}
}

// A transaction that was rolled back between its phases begins anew, also when an attempt
// to commit was not answered.
func TestRolledBackTransactionRunsAgain(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	commits := 0
	f.before = func(command any) *errorpb.Error {
		if q, ok := command.(*kvrpcpb.CommitRequest); ok {
			if commits++; commits == 1 {
				f.row("a").rollBack(q.StartVersion)
			}
		}
		return nil
	}
	f.after = swallowing[*kvrpcpb.CommitRequest](1)
	c := f.client(client.Options{Protocol: client.TwoPhases, Patience: 20 * time.Millisecond})
	tries := 0
	require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
		tries++
		return tx.Put([]byte("a"), fmt.Append(nil, tries))
	}))
	require.Equal(t, []string{"2"}, values(ctx, t, c, "a"))
}

const ttl = 3000

// abandon leaves the locks of a transaction whose client has died.
func (f *fakeCluster) abandon(primary string, keys ...string) (start uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clock++
	for _, k := range keys {
		f.row(k).lock = &fakeLock{start: f.clock, ttl: ttl, minCommit: f.clock + 1, primary: primary, value: []byte("dead")}
	}
	return f.clock
}

// A reader does not wait for a live transaction: that will commit after the reader's time.
func TestReadersPassLiveTransactions(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	c := f.client(client.Options{})
	put(ctx, t, c, "a", "1", "b", "2")
	start := f.abandon("a", "a", "b")
	require.NoError(t, c.View(ctx, func(tx *client.Tx) error {
		got, err := tx.BatchGet(ctx, [][]byte{[]byte("a"), []byte("b")})
		require.Equal(t, [][]byte{[]byte("1"), []byte("2")}, got)
		return err
	}))
	require.True(t, f.row("a").holds(start))
	require.Greater(t, f.row("a").lock.minCommit, start+1)
}

// A lock that cannot be pushed may still commit below the reader's timestamp, so the reader waits.
func TestReadersWaitForLocksThatTheyCannotPush(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1)
	commit := f.abandon("a", "a") + 1
	f.row("a").lock.minCommit, f.clock = 0, commit
	checks := 0
	f.before = func(command any) *errorpb.Error {
		if _, ok := command.(*kvrpcpb.CheckTxnStatusRequest); ok {
			if checks++; checks == 3 {
				f.row("a").commit(commit)
			}
		}
		return nil
	}
	require.Equal(t, []string{"dead"}, values(ctx, t, f.client(client.Options{}), "a"))
}

// A transaction whose commit was put off by a reader draws a later time.
func TestPushedTransactionCommitsLater(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	c := f.client(client.Options{Protocol: client.TwoPhases})
	pushed := uint64(0)
	f.before = func(command any) *errorpb.Error {
		if _, ok := command.(*kvrpcpb.CommitRequest); ok && pushed == 0 {
			pushed = f.clock + 1
			f.row("a").lock.minCommit = pushed
			f.clock++
		}
		return nil
	}
	put(ctx, t, c, "a", "1")
	require.GreaterOrEqual(t, f.row("a").versions[0].commit, pushed)
}

// Locks of a dead transaction are removed as its primary key says, and not before their
// time.
func TestLocksOfDeadTransactions(t *testing.T) {
	testlength.SkipIfShort(t)
	for name, c := range map[string]struct {
		locked  []string // by the dead transaction; a is its primary key
		commits bool     // its primary key
		waits   bool
		want    []string
	}{
		"committed":              {[]string{"a", "z"}, true, false, []string{"dead", "dead", "new"}},
		"locked":                 {[]string{"a", "z"}, false, true, []string{"1", "2", "new"}},
		"primary key not locked": {[]string{"z"}, false, true, []string{"1", "2", "new"}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := withTimeout(t)
			f := newFake(t, 2, encoded("m"))
			kv := f.client(client.Options{Env: hasty{env.Real()}})
			put(ctx, t, kv, "a", "1", "z", "2")
			f.awaitNoLocks(ctx)
			start := f.abandon("a", c.locked...)
			f.mu.Lock()
			if c.commits {
				f.row("a").commit(start + 1)
				f.clock += 2
			}
			checks := 0
			f.before = func(command any) *errorpb.Error {
				if _, ok := command.(*kvrpcpb.CheckTxnStatusRequest); ok {
					if checks++; checks == 5 {
						f.clock += (ttl + 1) << 18
					}
				}
				return nil
			}
			f.mu.Unlock()
			var seen [][]byte
			require.NoError(t, kv.Update(ctx, func(tx *client.Tx) (err error) {
				seen, err = tx.BatchGet(ctx, [][]byte{[]byte("a"), []byte("z")})
				if err != nil {
					return err
				}
				return tx.Put([]byte("z"), []byte("new"))
			}))
			require.Equal(t, c.want[:2], []string{string(seen[0]), string(seen[1])})
			require.Equal(t, c.want[2:], values(ctx, t, kv, "z"))
			require.Equal(t, c.waits, checks >= 5, "%d", checks)
		})
	}
}

// Transfers between accounts in several regions, while regions split, requests are turned
// away and answers are lost: the total is the same at every time, and every transfer that
// was acknowledged happened once.
func TestTransfersKeepTheTotal(t *testing.T) {
	for _, protocol := range protocols {
		t.Run(protocol.String(), func(t *testing.T) { transfer(t, protocol) })
	}
}

func transfer(t *testing.T, protocol client.Protocol) {
	t.Parallel()
	ctx := withTimeout(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0)) // guarded by f.mu
	const accounts, workers, transfers, initial = 12, 6, 40, 100
	account := func(i int) []byte { return fmt.Appendf(nil, "account/%02d", i) }
	f := newFake(t, 3, encoded("account/04"), encoded("account/08"))
	c := f.client(client.Options{Protocol: protocol, Patience: 30 * time.Millisecond, Budget: time.Minute})
	number := binary.BigEndian.Uint64
	encode := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
	require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
		for i := range accounts {
			require.NoError(t, tx.Put(account(i), encode(initial)))
		}
		return nil
	}))
	f.mu.Lock()
	f.before = func(any) *errorpb.Error {
		switch rnd.IntN(40) {
		case 0:
			return &errorpb.Error{StaleCommand: &errorpb.StaleCommand{}}
		case 1:
			return &errorpb.Error{NotLeader: &errorpb.NotLeader{}}
		case 2:
			if cut := encoded(string(account(rnd.IntN(accounts)))); !slices.ContainsFunc(f.regions, startsAt(cut)) && len(f.regions) < 9 {
				f.cut(cut)
			}
		}
		return nil
	}
	f.after = func(any) bool { return rnd.IntN(60) == 0 }
	f.fallsBack = func(*kvrpcpb.PrewriteRequest) bool { return rnd.IntN(10) == 0 }
	f.mu.Unlock()

	var wg sync.WaitGroup
	for w := range workers {
		rnd := rand.New(rand.NewPCG(seed, uint64(w+1)))
		wg.Go(func() {
			for range transfers {
				from, to, amount := rnd.IntN(accounts), rnd.IntN(accounts-1), uint64(rnd.IntN(5))
				if to >= from {
					to++
				}
				err := c.Update(ctx, func(tx *client.Tx) error {
					held, err := tx.BatchGet(ctx, [][]byte{account(from), account(to)})
					if err != nil || number(held[0]) < amount {
						return err
					}
					return errors.Join(tx.Put(account(from), encode(number(held[0])-amount)), tx.Put(account(to), encode(number(held[1])+amount)))
				})
				if err != nil {
					t.Errorf("transfer: %v", err)
					return
				}
			}
		})
		wg.Go(func() {
			for range transfers {
				var total uint64
				err := c.View(ctx, func(tx *client.Tx) error {
					for i := range accounts {
						held, _, err := tx.Get(ctx, account(i))
						if err != nil {
							return err
						}
						total += number(held)
					}
					return nil
				})
				if err != nil || total != accounts*initial {
					t.Errorf("total is %d, %v", total, err)
					return
				}
			}
		})
	}
	wg.Wait()
}
