package surrealdb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// Reads of every kind agree with a model, now and at earlier times, while regions split.
func TestReadsAgreeWithAModel(t *testing.T) {
	ctx, c := connect(t)
	t.Logf("-seed %d", *seed)
	r := rand.New(rand.NewPCG(*seed, 0))
	anyKey := func() string { return fmt.Sprintf("model/*ns\x00*db\x00*tb\x00*%02d", r.IntN(100)) }
	type state struct {
		*txn
		rows map[string]string
	}
	var states []state
	rows := map[string]string{}
	for round := range 20 {
		if round%3 == 0 {
			split(t, anyKey())
		}
		tx := begin(ctx, t, c)
		tx.twoPhases = round%4 == 3
		for range 20 {
			if key := anyKey(); r.IntN(4) == 0 {
				tx.delete(key)
				delete(rows, key)
			} else {
				rows[key] = strings.Repeat(fmt.Sprint(round), r.IntN(3)*700) // index entries have empty values
				tx.put(key, rows[key])
			}
		}
		check(t, tx.commit(ctx))
		states = append(states, state{begin(ctx, t, c), maps.Clone(rows)})

		for range 20 {
			then, a, b := states[r.IntN(len(states))], anyKey(), anyKey()
			value, found, err := then.get(ctx, a)
			if want, exists := then.rows[a]; err != nil || value != want || found != exists {
				t.Fatalf("get %q: %d bytes, found %v, %v; want %d bytes, found %v", a, len(value), found, err, len(want), exists)
			}
			got, err := then.batchGet(ctx, slices.Compact([]string{a, b})...)
			wantPairs(t, "batch get", got, err, chosen(then.rows, func(key string) bool { return key == a || key == b }))

			// No other test writes a larger key, so a scan needs no end.
			s := scan{span{min(a, b), []string{max(a, b) + "\xff", ""}[r.IntN(2)]}, 1 + r.IntN(60), r.IntN(2) == 0, r.IntN(4) == 0}
			want := chosen(then.rows, s.has)
			if s.reverse {
				slices.Reverse(want)
			}
			for i := 0; s.keyOnly && i < len(want); i++ {
				want[i].value = ""
			}
			got, err = then.scan(ctx, s)
			wantPairs(t, fmt.Sprintf("%#v", s), got, err, want[:min(len(want), s.limit)])
		}
	}
}

func chosen(rows map[string]string, choose func(key string) bool) (pairs []pair) {
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		if choose(key) {
			pairs = append(pairs, pair{key, rows[key]})
		}
	}
	return pairs
}

func wantPairs(t *testing.T, what string, got []pair, err error, want []pair) {
	t.Helper()
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s: %.40q, %v; want %.40q", what, got, err, want)
	}
}

// Writers give records unique names, with an index and a change feed in other regions. Every
// reader finds that the index is the inverse of the records.
func TestUniqueIndexUnderConflicts(t *testing.T) {
	const writers, steps = 16, 40
	ctx, c := connect(t)
	t.Logf("-seed %d", *seed)
	split(t, "app/index/", "app/record/")
	var changes, conflicts atomic.Int64
	var running errgroup.Group
	for id := range uint64(writers) {
		r := rand.New(rand.NewPCG(*seed, id))
		running.Go(func() error {
			for step := 0; step < steps; {
				tx, err := c.begin(ctx)
				if err == nil && step%4 == 3 {
					err = checkIndex(ctx, tx, r.IntN(2) == 0)
				} else if err == nil {
					err = rename(ctx, tx, fmt.Sprintf("%02d", r.IntN(20)), fmt.Sprintf("%02d", r.IntN(60)))
				}
				switch {
				case conflicted(err):
					conflicts.Add(1)
					continue
				case err != nil:
					return err
				case len(tx.keys) > 0:
					changes.Add(1)
				}
				step++
			}
			return nil
		})
	}
	split(t, "app/index/20", "app/record/10", "app/index/40")
	check(t, running.Wait())

	tx := begin(ctx, t, c)
	check(t, checkIndex(ctx, tx, false))
	feed, err := tx.scan(ctx, scan{span: span{"app/feed/", "app/feed0"}, limit: 10_000, keyOnly: true})
	check(t, err)
	t.Logf("%d changes, %d conflicts", changes.Load(), conflicts.Load())
	if len(feed) != int(changes.Load()) || conflicts.Load() == 0 {
		t.Errorf("the feed has %d changes; want one for each commit, and some conflicts", len(feed))
	}
}

// rename gives a record a name, unless the name is taken.
func rename(ctx context.Context, tx *txn, record, name string) error {
	if taken, err := tx.batchGet(ctx, "app/index/"+name); err != nil || len(taken) > 0 {
		return err
	}
	old, found, err := tx.get(ctx, "app/record/"+record)
	if err != nil {
		return err
	}
	tx.put("app/record/"+record, name)
	tx.put("app/index/"+name, record)
	tx.put(fmt.Sprint("app/feed/", tx.start), record)
	if found {
		tx.delete("app/index/" + old)
	}
	return tx.commit(ctx)
}

func checkIndex(ctx context.Context, tx *txn, reverse bool) error {
	pairs, err := tx.scan(ctx, scan{span: span{"app/index/", "app/record0"}, limit: 1000, reverse: reverse})
	if err != nil {
		return err
	}
	index, inverse := map[string]string{}, map[string]string{}
	for _, p := range pairs {
		if record, ok := strings.CutPrefix(p.key, "app/record/"); ok {
			inverse["app/index/"+p.value] = record
		} else {
			index[p.key] = p.value
		}
	}
	if !maps.Equal(index, inverse) || len(pairs) != 2*len(index) {
		return fmt.Errorf("the index does not match the records: %v", pairs)
	}
	return nil
}

// twoRegions commits "old" under two keys in two regions, and returns a transaction that
// puts "new" in two phases.
func twoRegions(t *testing.T, prefix string) (context.Context, *txn) {
	t.Parallel()
	ctx, c := connect(t)
	a, b := prefix+"a", prefix+"b"
	split(t, b)
	check(t, begin(ctx, t, c, a, "old", b, "old").commit(ctx))
	tx := begin(ctx, t, c, a, "new", b, "new")
	tx.twoPhases = true
	return ctx, tx
}

// wantBoth expects a value under both keys, once their locks are gone.
func wantBoth(ctx context.Context, t *testing.T, tx *txn, value string) {
	t.Helper()
	got, err := []pair(nil), errLocked
	for errors.Is(err, errLocked) {
		got, err = begin(ctx, t, tx.client).batchGet(ctx, tx.keys...)
	}
	wantPairs(t, "both keys", got, err, []pair{{tx.keys[0], value}, {tx.keys[1], value}})
}

func TestHeartbeatKeepsLocksAlive(t *testing.T) {
	ctx, tx := twoRegions(t, "alive/")
	check(t, tx.prewrite(ctx, tx.keys...))
	for expiry := time.Now().Add(4 * time.Second); time.Now().Before(expiry); {
		if ttl, err := tx.heartbeat(ctx); err != nil || ttl < 20*time.Second {
			t.Fatalf("heartbeat: a TTL of %v, %v", ttl, err)
		}
		if _, _, err := begin(ctx, t, tx.client).get(ctx, tx.keys[1]); !errors.Is(err, errLocked) {
			t.Fatalf("a read of a live lock: %v", err)
		}
	}
	check(t, tx.commit(ctx))
	wantBoth(ctx, t, tx, "new")
}

func TestClientDiesBeforeCommit(t *testing.T) {
	ctx, tx := twoRegions(t, "dead/")
	check(t, tx.prewrite(ctx, tx.keys...))
	wantBoth(ctx, t, tx, "old")
	if _, err := tx.commitPrimary(ctx); !conflicted(err) {
		t.Errorf("a commit after the locks have expired: %v", err)
	}
}

func TestClientDiesBeforePrewritingThePrimary(t *testing.T) {
	ctx, tx := twoRegions(t, "early/")
	check(t, tx.prewrite(ctx, tx.keys[1]))
	wantBoth(ctx, t, tx, "old")
	if err := tx.prewrite(ctx, tx.keys[0]); !conflicted(err) {
		t.Errorf("a late prewrite of the primary: %v", err)
	}
}

func TestClientDiesAfterCommittingThePrimary(t *testing.T) {
	ctx, tx := twoRegions(t, "half/")
	check(t, tx.prewrite(ctx, tx.keys...))
	_, err := tx.commitPrimary(ctx)
	check(t, err)
	wantBoth(ctx, t, tx, "new")
	if err := tx.rollback(ctx); err == nil {
		t.Error("a committed transaction was rolled back")
	}
}

// An async commit has happened once its keys are locked, above every earlier read. Until the
// locks go, readers wait.
func TestAsyncCommit(t *testing.T) {
	ctx, tx := twoRegions(t, "async/")
	tx.twoPhases = false
	earlier := begin(ctx, t, tx.client)
	old := []pair{{tx.keys[0], "old"}, {tx.keys[1], "old"}}
	got, err := earlier.batchGet(ctx, tx.keys[1])
	wantPairs(t, "before the commit", got, err, old[1:])
	check(t, tx.prewrite(ctx, tx.keys...))
	if _, _, err := begin(ctx, t, tx.client).get(ctx, tx.keys[1]); !errors.Is(err, errLocked) {
		t.Errorf("a read of a lock: %v", err)
	}
	check(t, tx.commitKeys(ctx, tx.committed, tx.keys...))
	wantBoth(ctx, t, tx, "new")
	got, err = earlier.batchGet(ctx, tx.keys...)
	wantPairs(t, "the earlier reader", got, err, old)
}

// A store commits in one phase right after a split, when it must first fetch a timestamp.
func TestOnePhaseAfterASplit(t *testing.T) {
	t.Parallel()
	ctx, c := connect(t)
	for i := range 5 {
		a, b := fmt.Sprint("instant/", i, "a"), fmt.Sprint("instant/", i, "b")
		split(t, a)
		tx := begin(ctx, t, c, a, "new", b, "new")
		if check(t, tx.commit(ctx)); !tx.onePhase {
			t.Error("keys of one region were not committed in one phase")
		}
		wantBoth(ctx, t, tx, "new")
	}
}

func TestScanTakesAnyLimit(t *testing.T) {
	ctx, tx := twoRegions(t, "limit/")
	got, err := []pair(nil), errLocked
	for errors.Is(err, errLocked) {
		got, err = tx.scan(ctx, scan{span: span{"limit/", "limit0"}, limit: 1 << 30})
	}
	wantPairs(t, "both keys", got, err, []pair{{tx.keys[0], "old"}, {tx.keys[1], "old"}})
}

func TestRefusedScanIsNoEmptyResult(t *testing.T) {
	ctx, tx := twoRegions(t, "refused/")
	tx.start *= 2
	if got, err := tx.scan(ctx, scan{span: span{"refused/", "refused0"}, limit: 10}); err == nil || !strings.Contains(err.Error(), "too far ahead") {
		t.Errorf("a scan in the far future: %v, %v", got, err)
	}
}
