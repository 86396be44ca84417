package txnsuite

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/oracle"
)

// tooOld is in the stores' refusal of a read before the safe point.
const tooOld = "is older than the GC safe point"

// collection is a suite on a cluster with the default life of versions, three hours.
type collection struct {
	*suite
	advance func(time.Duration)
}

// Collection tests garbage collection. advance moves the cluster's clock and waits for a round.
func Collection(t *testing.T, advance func(time.Duration)) {
	c := &collection{open(t, read(t)), advance}
	c.put(t, "first", "1")
	t.Run("SequenceOfJuiceFS", c.juiceFS)
	t.Run("PublishedSafePoint", c.published)
	t.Run("LongReader", c.longReader)
	t.Run("ServiceSafePoint", c.service)
	t.Run("PessimisticLocks", c.pessimisticLocks)
	t.Run("KeyspaceWithAShortHistory", c.shortHistory)
}

// AdvanceByOperator returns the function for Collection, for a cluster in another process.
func AdvanceByOperator(t *testing.T) func(time.Duration) {
	o := findOperator(t)
	return func(d time.Duration) {
		if err := o.ask("advance", url.Values{"by": {d.String()}}); err != nil {
			t.Errorf("advance the clock: %v", err)
		}
	}
}

// juiceFS collects as JuiceFS does: it subtracts its interval from the cluster's time and calls GC,
// which ends the older locks and moves the safe point. Here that is ahead of the scheduler's own.
func (c *collection) juiceFS(t *testing.T) {
	c.split(t, "jfs/c", "jfs/e")
	old := c.rewrite(t, "jfs/", "1")
	c.rewrite(t, "jfs/", "2")
	c.advance(90 * time.Minute)

	safe := oracle.GoTimeToTS(oracle.GetTimeFromTS(c.now(t)).Add(-time.Hour))
	for _, target := range []uint64{safe, old} { // another mount may lag
		reached, err := c.GC(within(t, time.Minute), target)
		if check(t, err); reached != safe {
			t.Fatalf("GC(%d) has reached %d, want %d", target, reached, safe)
		}
	}
	c.awaitRefusal(t, old, "jfs/", "1")
	want(t, c.GetSnapshot(safe), "jfs/000", "2")

	// These locks come after the scheduler's round, which would have ended them.
	c.abandon(t, 1, "jfs/d", "committed", "jfs/e", "committed")
	c.abandon(t, 0, "jfs/b", "lost", "jfs/f", "lost")
	c.put(t, "jfs/d", "replaced")
	safe = c.now(t)
	_, err := c.GC(within(t, time.Minute), safe)
	check(t, err)
	want(t, c.GetSnapshot(c.now(t)), "jfs/b", "", "jfs/d", "replaced", "jfs/e", "committed", "jfs/f", "")
	_, err = c.GetPDClient().UpdateGCSafePoint(within(t, time.Minute), oracle.GoTimeToTS(oracle.GetTimeFromTS(c.now(t)).Add(time.Hour)))
	wantError(t, err, "future")
}

// published checks what the client makes of the safe point that it polls every ten seconds: it
// reads exactly there, and refuses by itself just before.
func (c *collection) published(t *testing.T) {
	c.put(t, "published", "1")
	safe := c.now(t)
	_, err := c.GetPDClient().UpdateGCSafePoint(within(t, time.Minute), safe)
	check(t, err)
	waitFor(t, "the client knows the safe point", func() bool { return errors.As(c.CheckVisibility(safe-1), new(*tikverr.ErrGCTooEarly)) })
	want(t, c.GetSnapshot(safe), "published", "1")
}

// longReader holds a snapshot while its rows are replaced and older ones are collected.
func (c *collection) longReader(t *testing.T) {
	c.split(t, "long/100", "long/200")
	older := c.rewrite(t, "long/", "older")
	c.rewrite(t, "long/", "mine")
	c.advance(150 * time.Minute)
	mine := c.now(t)
	for step := range 6 {
		c.rewrite(t, "long/", []string{"", "newer"}[step%2])
		c.advance(10 * time.Minute)
		if step == 3 {
			c.awaitRefusal(t, older, "long/", "older")
		}
		check(t, c.readAll(t, mine, "long/", "mine"))
	}
	c.advance(3 * time.Hour)
	c.awaitRefusal(t, mine, "long/", "mine")
}

// service keeps a snapshot beyond the life of versions, also against the client's own GC.
func (c *collection) service(t *testing.T) {
	update := func(at uint64, ttl time.Duration) uint64 {
		lowest, err := c.GetPDClient().UpdateServiceGCSafePoint(within(t, time.Minute), "export", int64(ttl.Seconds()), at)
		check(t, err)
		return lowest
	}
	_, err := c.GetPDClient().UpdateServiceGCSafePoint(within(t, time.Minute), strings.Repeat("n", 257), 60, c.now(t))
	wantError(t, err, "256 bytes")
	older := c.rewrite(t, "service/", "older")
	mine := c.rewrite(t, "service/", "mine")
	if lowest := update(mine, 10*time.Hour); lowest > mine {
		t.Fatalf("the service safe point %d is not accepted: the minimum is %d", mine, lowest)
	}
	c.rewrite(t, "service/", "")
	c.advance(9 * time.Hour)
	if reached, err := c.GC(within(t, time.Minute), c.now(t)); err != nil || reached != mine {
		t.Fatalf("GC has reached %d, %v; want %d", reached, err, mine)
	}
	c.awaitRefusal(t, older, "service/", "older")
	check(t, c.readAll(t, mine, "service/", "mine"))

	c.advance(2 * time.Hour)
	if lowest := update(mine, time.Hour); lowest <= mine {
		t.Errorf("an expired service safe point is accepted again: the minimum is %d", lowest)
	}
	c.awaitRefusal(t, mine, "service/", "mine")
}

// pessimisticLocks has the scheduler end the locks of a dead client, which nobody else meets.
func (c *collection) pessimisticLocks(t *testing.T) {
	c.split(t, keyA, keyB, keyC, afterLocked)
	c.put(t, keyA, "1")
	txn := c.abandonLocks(t, keyA, keyB, keyC)
	c.wantLocks(t, txn, keyA, keyB, keyC)
	c.advance(4 * time.Hour)
	c.awaitUnlocked(t)
	want(t, c.GetSnapshot(c.now(t)), keyA, "1", keyB, "")
}

// shortHistory reads between the safe points of the cluster and of a keyspace. The client knows only
// the first, so it depends on the stores' refusal.
func (c *collection) shortHistory(t *testing.T) {
	keyspace := fmt.Sprintf(`{"name": "short", "prefix": "%x"}`, "short/")
	check(t, c.callScheduler(t, http.MethodPost, "flotilla/keyspaces", keyspace, new(any)))
	check(t, c.callScheduler(t, http.MethodPost, "flotilla/keyspaces/short/history", `{"life_time": "10m"}`, new(any)))

	c.rewrite(t, "neighbour/", "old")
	old := c.rewrite(t, "short/", "old")
	c.rewrite(t, "neighbour/", "new")
	c.rewrite(t, "short/", "new")
	c.advance(30 * time.Minute)

	c.awaitRefusal(t, old, "short/", "old")
	check(t, c.CheckVisibility(old))
	check(t, c.readAll(t, old, "neighbour/", "old"))
	check(t, c.readAll(t, c.now(t), "short/", "new"))
}

const collectedRows = 300

func rowKey(prefix string, i int) string { return fmt.Sprintf("%s%03d", prefix, i) }

// rewrite sets or deletes all rows of a prefix, and returns a time after that.
func (c *collection) rewrite(t *testing.T, prefix, value string) uint64 {
	txn := c.begin(t)
	for i := range collectedRows {
		set(t, txn, rowKey(prefix, i), value)
	}
	commit(t, txn)
	c.now(t) // a calculated commit time may equal the next timestamp
	at := c.now(t)
	if value != "" {
		check(t, c.readAll(t, at, prefix, value))
	}
	return at
}

// readAll reads the rows of a prefix by Get, BatchGet and a scan. Each must return all that it asks
// for, or a refusal that says why. readAll returns the refusals.
func (c *collection) readAll(t *testing.T, at uint64, prefix, value string) error {
	t.Helper()
	var keys [][]byte
	for i := range collectedRows {
		keys = append(keys, []byte(rowKey(prefix, i)))
	}
	var refusals []error
	judge := func(how string, got []string, n int, err error) {
		t.Helper()
		switch {
		case err != nil && (strings.Contains(err.Error(), tooOld) || errors.As(err, new(*tikverr.ErrGCTooEarly))):
			refusals = append(refusals, err)
		case err != nil || !slices.Equal(got, slices.Repeat([]string{value}, n)):
			t.Fatalf("%s at %d: %d of %d rows, want %q: %q, %v", how, at, len(got), n, value, got, err)
		}
	}
	one, err := getValue(within(t, time.Minute), c.GetSnapshot(at), keys[c.rand.IntN(len(keys))])
	judge("Get", []string{string(one)}, 1, err)

	var got []string
	all, err := getValues(within(t, time.Minute), c.GetSnapshot(at), keys)
	for _, v := range all {
		got = append(got, string(v))
	}
	judge("BatchGet", got, len(keys), err)

	got = nil
	it, err := c.GetSnapshot(at).Iter(keys[0], []byte(rowKey(prefix, collectedRows)))
	for ; err == nil && it.Valid(); err = it.Next() {
		got = append(got, string(it.Value()))
	}
	judge("scan", got, len(keys), err)
	return errors.Join(refusals...)
}

// awaitRefusal reads until a store refuses, so the reads overlap the deletion.
func (c *collection) awaitRefusal(t *testing.T, at uint64, prefix, value string) {
	t.Helper()
	waitFor(t, "a store refuses the old snapshot", func() bool {
		err := c.readAll(t, at, prefix, value)
		return err != nil && strings.Contains(err.Error(), tooOld)
	})
}
