package collection_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	queueTime   = flag.Duration("queue", 0, "of TestQueue; 0 skips it")
	messageRate = flag.Int("messages", 1000, "appended and consumed per second, for each engine")
)

const (
	messagesAtOnce = 100
	backlog        = 10_000 // messages that wait in the queue
	periods        = 20     // of a run: a minute each by default

	// The criterion. The first fifth of a run fills the Raft log and the engine's levels, and does
	// not count. The last two fifths may exceed the two before them by these factors, in the mean CPU
	// time per message and in the peak of the disk usage. A cost that grows in proportion to the
	// messages so far would show a factor of 2 in the first, and of 1.67 in the second.
	//
	// On a shared host, the CPU time of the same work varies by half within a minute. The clients do
	// the same work for every message, so the growth of their CPU time is divided out of the stores'.
	cpuGrowth, diskGrowth = 1.25, 1.25
)

// A consumer that scans from the head of the prefix passes all that was ever deleted, unless
// collection and compaction have removed it.
func TestQueue(t *testing.T) {
	if *queueTime == 0 {
		t.Skip("`make campaign NAME=queue` runs this")
	}
	var consumed atomic.Int64 // by the clients of all engines, which share this process
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			runQueue(t, engine, &consumed)
		})
	}
}

func runQueue(t *testing.T, engine string, consumed *atomic.Int64) {
	dir := t.TempDir()
	c, db := start(t, dir, engine, "FLOTILLA_GC_LIFE_TIME=10s", "FLOTILLA_GC_RUN_INTERVAL=5s", "FLOTILLA_GC_POLL_INTERVAL=5s",
		"FLOTILLA_RAFT_ENGINE_TARGET_FILE_SIZE=8MiB") // steps of 64 MiB would hide the engine's growth, or look like it
	q := &queue{db: db, random: rand.NewChaCha8([32]byte{})}
	for q.tail < backlog {
		require.NoError(t, q.append(t.Context()))
	}
	var (
		costs, clientCosts []time.Duration // per message
		peaks              []int64
	)
	pacer, began := env.NewPacer(env.Real(), int64(*messageRate)), time.Now()
	for period := 1; period <= periods; period++ {
		end := *queueTime * time.Duration(period) / periods
		head, cpu, peak := q.head, storesCPU(t, c), usage{}
		allConsumed, clientCPU := consumed.Load(), ownCPU(t)
		for sampled := (time.Time{}); q.head == head || time.Since(began) < end; {
			require.NoError(t, pacer.Wait(t.Context(), messagesAtOnce))
			require.NoError(t, q.append(t.Context()))
			require.NoError(t, q.consume(t.Context()))
			consumed.Add(messagesAtOnce)
			if time.Since(sampled) < time.Second {
				continue
			}
			sampled = time.Now()
			if now := largestStore(dir); now.total() > peak.total() {
				peak = now
			}
		}
		cost := (storesCPU(t, c) - cpu) / time.Duration(q.head-head)
		clientCost := (ownCPU(t) - clientCPU) / time.Duration(consumed.Load()-allConsumed)
		costs, clientCosts, peaks = append(costs, cost), append(clientCosts, clientCost), append(peaks, peak.total())
		t.Logf("%s %v: %d messages, %v of the stores' CPU each and %v of the clients'; disk up to %v",
			engine, end, q.head-head, cost.Round(time.Microsecond), clientCost.Round(time.Microsecond), peak)
	}

	const early, late = periods / 5, periods * 3 / 5
	growth := func(all []time.Duration) float64 { return float64(sum(all[late:])) / float64(sum(all[early:late])) }
	cpu := growth(costs) / growth(clientCosts)
	disk := float64(slices.Max(peaks[late:])) / float64(slices.Max(peaks[early:late]))
	t.Logf("%s: %d messages; CPU per message grew by a factor of %.2f (%.2f in the stores, against %.2f in the clients), and the disk by %.2f",
		engine, q.head, cpu, growth(costs), growth(clientCosts), disk)
	assert.LessOrEqual(t, cpu, cpuGrowth, "CPU per message is not flat")
	assert.LessOrEqual(t, disk, diskGrowth, "disk usage is not flat")
	assert.Greater(t, float64(q.head), 0.8*float64(*messageRate)*queueTime.Seconds(), "the queue has not kept its rate")
}

func sum(all []time.Duration) (total time.Duration) {
	for _, d := range all {
		total += d
	}
	return total
}

func storesCPU(t *testing.T, c *process.Cluster) (total time.Duration) {
	for _, s := range c.Stores {
		used, err := s.CPU()
		require.NoError(t, err)
		total += used
	}
	return total
}

func ownCPU(t *testing.T) time.Duration {
	used, err := process.CPU(os.Getpid())
	require.NoError(t, err)
	return used
}

// queue holds the messages from head up to tail.
type queue struct {
	db         *client.Client
	random     *rand.ChaCha8
	head, tail int
}

func messageKey(i int) []byte { return fmt.Appendf(nil, "queue/%012d", i) }

// messageBytes are stored in a version, in a row of their own, and in a value file.
var messageBytes = [...]int{100, 800, 2000}

func (q *queue) append(ctx context.Context) error {
	err := q.db.Update(ctx, func(tx *client.Tx) error {
		for i := q.tail; i < q.tail+messagesAtOnce; i++ {
			message := make([]byte, messageBytes[i%len(messageBytes)])
			_, _ = q.random.Read(message) // never fails
			if err := tx.Put(messageKey(i), message); err != nil {
				return err
			}
		}
		return nil
	})
	q.tail += messagesAtOnce
	return err
}

// consume deletes the first messages, which must be the oldest ones that it has not deleted yet.
func (q *queue) consume(ctx context.Context) error {
	err := q.db.Update(ctx, func(tx *client.Tx) error {
		next := q.head
		for message, err := range tx.Range(ctx, client.Scan{From: []byte("queue/"), To: []byte("queue0"), Limit: messagesAtOnce}) {
			if err != nil {
				return err
			}
			if !slices.Equal(message.Key, messageKey(next)) || len(message.Value) != messageBytes[next%len(messageBytes)] {
				return fmt.Errorf("found %s with %d bytes in the place of message %d", message.Key, len(message.Value), next)
			}
			if err := tx.Delete(message.Key); err != nil {
				return err
			}
			next++
		}
		if next != q.head+messagesAtOnce {
			return fmt.Errorf("message %d is missing", next)
		}
		return nil
	})
	q.head += messagesAtOnce
	return err
}
