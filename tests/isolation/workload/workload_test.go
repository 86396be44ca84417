package workload

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/isolation"
)

var saved = flag.String("history", "", "absolute path of a saved history for TestSavedHistory")

// TestSavedHistory checks the history of an earlier run again.
func TestSavedHistory(t *testing.T) {
	if *saved == "" {
		t.Skip("needs -history")
	}
	file, err := os.Open(*saved)
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	h, err := isolation.Read(file)
	require.NoError(t, err)
	require.NotEmpty(t, h)
	r := Check(h)
	t.Log(r)
	require.NoError(t, r.Err())
}

// start returns a client of a new cluster with three regions, and options for 48 keys.
func start(t *testing.T) (*client.Client, Options) {
	began := time.Now()
	o := Options{Now: func() time.Duration { return time.Since(began) }}
	for i := range 48 {
		o.Keys = append(o.Keys, fmt.Appendf(nil, "key%02d", i))
	}
	c := testcluster.Start(t)
	c.SplitTxn(o.Keys[16], o.Keys[32])
	return c.Client(), o
}

// TestConcurrentClientsDie ends clients at random readings of the clock. One of these lies
// between a commit and the record of its outcome.
func TestConcurrentClientsDie(t *testing.T) {
	t.Parallel()
	c, o := start(t)
	var readings atomic.Int64
	var mortal atomic.Bool
	now := o.Now
	o.Now = func() time.Duration {
		if readings.Add(1)%50 == 0 && mortal.Load() {
			runtime.Goexit()
		}
		return now()
	}
	w := New(o)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	mortal.Store(true)
	for round, r := uint64(0), w.Check(); r.Wrote < 300 || r.WriteSkews == 0 || r.Unknown == 0; round, r = round+1, w.Check() {
		require.NoError(t, ctx.Err(), "too little has happened: %v", r)
		var clients sync.WaitGroup
		for number := range 8 {
			clients.Go(func() {
				random := rand.New(rand.NewPCG(round, uint64(number)))
				for range 20 {
					if err := w.Step(ctx, c, number, random); err != nil && !errors.Is(err, client.ErrConflict) {
						t.Error(err)
					}
				}
			})
		}
		clients.Wait()
	}
	mortal.Store(false)
	require.NoError(t, w.Finish(ctx, c))
	t.Log(w.Check())
	require.NoError(t, w.Check().Err())
}

// TestModes runs all modes at once, and then only those that allow no write skew.
func TestModes(t *testing.T) {
	t.Parallel()
	for _, modes := range [][]Mode{AllModes(), slices.DeleteFunc(AllModes(), Mode.AllowsSkew)} {
		c, o := start(t)
		o.Modes, o.LockWait = modes, 50*time.Millisecond
		o.Kinds = []Kind{Bank, LongFork, Lists, Skew, Mixed, Booking}
		w, skews := New(o), slices.Contains(modes, Optimistic)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for round, r := uint64(0), w.Check(); min(r.Pessimistic, r.SerializableScans, r.LockingReads, r.FollowerReads, r.StaleReads) < 10; round, r = round+1, w.Check() {
			require.NoError(t, ctx.Err(), "too little has happened: %v", r)
			var clients sync.WaitGroup
			for number := range 4 {
				clients.Go(func() {
					random := rand.New(rand.NewPCG(round, uint64(number)))
					for range 20 {
						err := w.Step(ctx, c, number, random)
						if err != nil && !errors.Is(err, client.ErrConflict) && !errors.Is(err, client.ErrDeadlock) && !errors.Is(err, client.ErrLockWait) {
							t.Error(err)
						}
					}
				})
			}
			clients.Wait()
		}
		require.NoError(t, w.Finish(ctx, c))
		r := w.Check()
		t.Log(r)
		require.NoError(t, r.Err())
		require.True(t, skews || r.WriteSkews == 0, "write skew in spite of protected reads")
	}
}

func TestSameSeedRunsSameOperations(t *testing.T) {
	t.Parallel()
	var runs [2][]isolation.Op
	for i := range runs {
		c, o := start(t)
		o.Kinds = []Kind{Bank, LongFork, Lists, Lists, Lists, Skew, Mixed}
		w, random := New(o), rand.New(rand.NewPCG(1, 1))
		for range 400 {
			require.NoError(t, w.Step(t.Context(), c, 0, random))
		}
		for _, txn := range w.History() {
			runs[i] = append(runs[i], txn.Ops...)
		}
		require.NoError(t, w.Check().Err())
		require.Zero(t, w.Check().WriteSkews, "one client cannot cause write skew")
		require.True(t, slices.ContainsFunc(w.History(), func(txn isolation.Txn) bool { return txn.Past }), "no read at an earlier time")
	}
	require.Equal(t, runs[0], runs[1])
	require.True(t, slices.ContainsFunc(runs[0], func(op isolation.Op) bool { return strings.Contains(string(op.Key), "#") }), "no list retired")
}

// reading returns a committed transaction that read values from the keys a, b, c and so on.
func reading(label string, values ...isolation.Bytes) isolation.Txn {
	t := isolation.Txn{Label: label, Outcome: isolation.Committed}
	for i, value := range values {
		t.Ops = append(t.Ops, isolation.Op{Kind: isolation.Get, Key: isolation.Bytes(rune('a' + i)), Value: value})
	}
	return t
}

func TestWorkloadsFindTheirAnomalies(t *testing.T) {
	ranged := reading(auditLabel)
	ranged.Ops = []isolation.Op{{Kind: isolation.Range, Pairs: []isolation.Pair{{Key: "a", Value: "$2@1.0"}, {Key: "b", Value: "n-2@2.0"}}}}
	for name, c := range map[string]struct {
		history isolation.History
		want    isolation.Anomaly
		found   bool
	}{
		"whole transfer":         {isolation.History{reading(auditLabel, "$-3@1.0", "", "$3@1.1")}, WrongTotal, false},
		"half a transfer":        {isolation.History{reading(auditLabel, "$-3@1.0", "", "")}, WrongTotal, true},
		"half of one in a range": {isolation.History{ranged}, WrongTotal, true},
		"one order of counts":    {isolation.History{reading(forkLabel, "n1@1", "n1@2", "", ""), reading(forkLabel, "n1@1", "", "", "")}, Fork, false},
		"two orders of counts":   {isolation.History{reading(forkLabel, "", "n2@2", "", ""), reading(forkLabel, "n1@1", "", "", "")}, Fork, true},
	} {
		r := Check(c.history)
		require.Equal(t, c.found, slices.ContainsFunc(r.Findings, func(f isolation.Finding) bool { return f.Anomaly == c.want }), name)
	}
}

func TestWriteSkewNeedsOneStateAndBothKeys(t *testing.T) {
	writing := func(read, key isolation.Bytes, outcome isolation.Outcome) isolation.Txn {
		t := reading(skewLabel, read, "")
		t.Outcome, t.Ops = outcome, append(t.Ops, isolation.Op{Kind: isolation.Put, Key: key, Value: "1"})
		return t
	}
	first := writing("", "a", isolation.Committed)
	require.Equal(t, 1, countSkews(isolation.History{first, writing("", "b", isolation.Committed)}))
	require.Zero(t, countSkews(isolation.History{first, writing("1", "b", isolation.Committed)}))
	require.Zero(t, countSkews(isolation.History{first, writing("", "a", isolation.Committed)}))
	require.Zero(t, countSkews(isolation.History{first, writing("", "b", isolation.Failed)}))
}

func TestDamagedLongValuesStayVisible(t *testing.T) {
	long := []byte(encode("1.2,3.4", true))
	require.Greater(t, len(long), 1024)
	require.EqualValues(t, "1.2,3.4", decode(long, true))
	require.NotEqualValues(t, "1.2,3.4", decode(long[:len(long)-8], true))
	require.NotEmpty(t, decode(nil, true), "an empty value must not pass for a missing key")
}
