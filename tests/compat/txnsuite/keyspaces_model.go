//go:build keyspaces

package txnsuite

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
)

// probe is the lowest key of every application. The random steps leave it alone, so its versions
// show whether garbage is collected.
const probe = "\x00"

const modelKeys = 60

// modelKey returns keys in order. Their lengths cross the groups of eight bytes in which bounds are
// encoded, and they end with the bytes that the encoding uses.
func modelKey(n int) string {
	return fmt.Sprintf("%02d", n) + strings.Repeat([]string{"\x00", "\xff", "k"}[n%3], n%13)
}

// application is the only writer of a keyspace, and so knows what it holds.
type application struct {
	keys
	name  string
	model map[string]string
	rand  *rand.Rand
	steps atomic.Int64
}

func newApplication(name string, client keys, seed uint64) *application {
	return &application{keys: client, name: name, model: map[string]string{}, rand: rand.New(rand.NewPCG(seed, 1))}
}

func (a *application) change(ctx context.Context, pairs map[string]string) error {
	err := a.write(ctx, pairs)
	if err == nil {
		maps.Copy(a.model, pairs)
	}
	return err
}

func between(key, from, to string) bool { return from <= key && (to == "" || key < to) }

func (a *application) clear(ctx context.Context, from, to string) error {
	err := a.deleteBetween(ctx, from, to)
	if err == nil {
		maps.DeleteFunc(a.model, func(key, _ string) bool { return between(key, from, to) })
	}
	return err
}

// compare scans a range in both directions.
func (a *application) compare(ctx context.Context, from, to string) error {
	var rows []string
	for _, key := range slices.Sorted(maps.Keys(a.model)) {
		if between(key, from, to) && a.model[key] != "" {
			rows = append(rows, key+"="+a.model[key])
		}
	}
	for _, reverse := range []bool{false, true} {
		got, err := a.scan(ctx, from, to, reverse)

		// client-go sees that a region begins at a key, and then asks for the region before that key's.
		// After a merge between the two calls, this can lie outside the keyspace, and it repeats only the
		// second call until it gives up.
		if reverse && errors.As(err, new(*tikverr.ErrPDServerTimeout)) {
			got, err = a.scan(ctx, from, to, reverse)
		}
		if err != nil || !slices.Equal(got, rows) {
			return fmt.Errorf("scan of [%q, %q), reverse %v: error %v, rows %.40q, want %.40q", from, to, reverse, err, got, rows)
		}
		slices.Reverse(rows)
	}
	return nil
}

// step writes some keys, and compares reads with the model.
func (a *application) step(ctx context.Context) error {
	pairs := map[string]string{}
	for range 1 + a.rand.IntN(6) {
		value := fmt.Sprint(a.name, " ", a.steps.Load())
		pairs[modelKey(a.rand.IntN(modelKeys))] = []string{"", value, value, value + strings.Repeat(".", 300)}[a.rand.IntN(4)]
	}
	if err := a.change(ctx, pairs); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	n := a.rand.IntN(modelKeys)
	from, to := modelKey(n), modelKey(n+1+a.rand.IntN(modelKeys-n))
	if got, err := a.get(ctx, from); err != nil || got != a.model[from] {
		return fmt.Errorf("get of %q: error %v, value %q, want %q", from, err, got, a.model[from])
	}
	values := []string{a.model[from], a.model[to]}
	if got, err := a.batchGet(ctx, from, to); err != nil || !slices.Equal(got, values) {
		return fmt.Errorf("batch get of %q and %q: error %v, values %q, want %q", from, to, err, got, values)
	}
	// The deletion of a transactional range could remove the primary key of a commit that is not finished.
	if _, raw := a.keys.(rawKeys); raw && a.rand.IntN(10) == 0 {
		if err := a.clear(ctx, from, []string{to, ""}[a.rand.IntN(2)]); err != nil {
			return fmt.Errorf("delete a range: %w", err)
		}
	}
	return errors.Join(a.compare(ctx, from, to), a.compare(ctx, "", ""))
}

// changes runs all applications in rounds. A round lasts until the regions of each keyspace have
// split and merged, and the versions that were replaced before it are collected.
func (s *sharing) changes(t *testing.T) {
	rounds := 10
	if testing.Short() {
		rounds = 2
	}
	for round := 0; round < rounds && !t.Failed(); round++ {
		s.putAll(t, probe, fmt.Sprint(round))
		// Versions live for a moment only, so a service safe point protects the round's transactions.
		holder := s.transactional["txn1"]
		holder.now(t) // a commit in one phase may have this time, and collection stops below the safe point
		_, err := holder.GetPDClient().UpdateServiceGCSafePoint(within(t, time.Minute), "round", 3600, holder.now(t))
		check(t, err)
		if round == 0 {
			s.order(t, "shorten-life", "")
			s.awaitScheduler(t)
		}
		var all sync.WaitGroup
		for _, a := range s.all {
			all.Go(func() { t.Run(fmt.Sprint(a.name, "-", round), func(t *testing.T) { s.round(t, a) }) })
		}
		all.Wait()
	}
	for _, a := range s.all {
		check(t, a.compare(within(t, time.Minute), "", ""))
		t.Logf("%s has made %d steps", a.name, a.steps.Load())
	}
}

// awaitScheduler waits until every client has found the restarted scheduler.
func (s *sharing) awaitScheduler(t *testing.T) {
	for _, a := range s.all {
		waitFor(t, "the scheduler answers", func() bool { id, _ := a.regionOf(within(t, time.Minute), probe); return id != 0 })
	}
}

func (s *sharing) round(t *testing.T, a *application) {
	ctx, cuts := within(t, 3*time.Minute), a.rand.Perm(modelKeys - 1)[:2]
	var over atomic.Bool
	var load sync.WaitGroup
	defer func() { over.Store(true); load.Wait() }()
	load.Go(func() {
		for ; !over.Load() && !t.Failed(); a.steps.Add(1) {
			if err := a.step(ctx); err != nil {
				t.Error(err)
			}
		}
	})
	// reshape waits until two neighbouring keys are in two regions or in one, and for some steps.
	reshape := func(n int, apart bool) {
		waitFor(t, fmt.Sprintf("keys %d and %d are apart: %v", n, n+1, apart), func() bool {
			left, err := a.regionOf(ctx, modelKey(n))
			check(t, err)
			right, err := a.regionOf(ctx, modelKey(n+1))
			switch check(t, err); {
			case left == 0 || right == 0:
			case apart == (left != right):
				return true
			case apart:
				check(t, a.splitAt(ctx, modelKey(n+1)))
			default:
				if err := s.change("merge", left, right); !errors.Is(err, errNotNow) {
					check(t, err)
				}
			}
			return false
		})
		goal := a.steps.Load() + 3
		waitFor(t, "the application goes on", func() bool { return t.Failed() || a.steps.Load() >= goal })
	}
	reshape(cuts[0], true)
	reshape(cuts[1], true)
	reshape(cuts[0], false)
	if _, is := a.keys.(txnKeys); is {
		s.order(t, "await-collection", a.name, "key", probe)
	}
}
