package deletedruns_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/internal/deletedruns"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
)

// queueItems are deleted in these tests, and lie between two live keys.
const queueItems = 50_000

// slowQueue runs scans of a drained queue. Only one of them moves at a time.
type slowQueue struct {
	*rig
	head txn.Scan
	want []byte
}

func forEachQueue(t *testing.T, test func(*slowQueue)) {
	for name, q := range map[string]*slowQueue{
		"forward": {head: txn.Scan{Start: key(1), Limit: 1}, want: key(queueItems + 1)},
		"reverse": {head: txn.Scan{Start: key(queueItems + 1), Limit: 1, Reverse: true}, want: key(0)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q.rig = newRig(t, memdb.New(memdb.Options{}), 1<<20)
				q.commit(mvcc.Put, 0, 1)
				q.commit(mvcc.Delete, 1, queueItems+1)
				q.commit(mvcc.Put, queueItems+1, queueItems+2)
				test(q)
			})
		})
	}
}

type scanResult struct {
	done bool
	key  []byte
	err  error
}

// start runs a scan until it ends or waits.
func (q *slowQueue) start(ctx context.Context, at uint64, s txn.Scan) *scanResult {
	result := new(scanResult)
	go func() {
		pairs, err := q.skipping.Scan(ctx, q.ref, txn.Read{At: at}, s)
		if result.done, result.err = true, err; len(pairs) > 0 {
			result.key = pairs[0].Key
		}
	}()
	synctest.Wait()
	return result
}

// pause starts a scan, and stops it after a tenth of the queue.
func (q *slowQueue) pause(ctx context.Context, s txn.Scan) (resume func()) {
	return q.pauseAt(ctx, q.tick(), s)
}

func (q *slowQueue) pauseAt(ctx context.Context, at uint64, s txn.Scan) (resume func()) {
	resumed, cancel := context.WithCancel(q.t.Context())
	q.reads.pauseAt, q.reads.resumed = q.reads.moves+queueItems/10, resumed.Done()
	require.False(q.t, q.start(ctx, at, s).done)

	return func() {
		cancel()
		synctest.Wait()
	}
}

func TestScansWaitForTheFirstOne(t *testing.T) {
	forEachQueue(t, func(q *slowQueue) {
		ctx := q.t.Context()
		resume := q.pause(ctx, q.head)
		second := q.start(ctx, q.tick(), q.head)

		impatient, cancel := context.WithCancel(ctx)
		third := q.start(impatient, q.tick(), q.head)
		cancel()
		synctest.Wait()
		require.ErrorIs(q.t, third.err, context.Canceled)

		resume()
		require.Equal(q.t, &scanResult{done: true, key: q.want}, second)
		require.Less(q.t, q.reads.moves, queueItems*5/4)
	})
}

func TestAWaitingScanFindsAKeyThatTheFirstOneHasMissed(t *testing.T) {
	forEachQueue(t, func(q *slowQueue) {
		resume := q.pause(q.t.Context(), q.head)
		q.commit(mvcc.Put, queueItems/2, queueItems/2+1)
		second := q.start(q.t.Context(), q.tick(), q.head)

		resume()
		require.Equal(q.t, &scanResult{done: true, key: key(queueItems / 2)}, second)
	})
}

func TestAWaitingScanContinuesIfTheFirstOneFails(t *testing.T) {
	forEachQueue(t, func(q *slowQueue) {
		resume := q.pause(q.t.Context(), q.head)
		second := q.start(q.t.Context(), q.tick(), q.head)

		q.reads.failAt = q.reads.moves + 10
		resume()
		require.Equal(q.t, &scanResult{done: true, key: q.want}, second)
	})
}

func TestAScanDoesNotWaitForOneThatCannotHelpIt(t *testing.T) {
	forEachQueue(t, func(q *slowQueue) {
		ctx, earlier := q.t.Context(), q.tick()
		near, far := q.head, q.head
		near.End, far.Start = key(queueItems/2), key(queueItems/2)
		defer q.pause(ctx, near)()

		require.Equal(q.t, q.want, q.start(ctx, q.tick(), far).key, "other keys")
		require.Equal(q.t, q.want, q.start(ctx, earlier, q.head).key, "an earlier time")
	})
}

// A stale read comes after the first scan, and is older than the queue's last deletion.
func TestAnOlderReadSkipsMostOfTheFirstRun(t *testing.T) {
	forEachQueue(t, func(q *slowQueue) {
		ctx, last := q.t.Context(), queueItems
		if q.head.Reverse {
			last = 1
		}
		q.commit(mvcc.Put, last, last+1)
		stale := q.tick()
		q.commit(mvcc.Delete, last, last+1)

		for range 2 { // the second scan joins runs
			require.Equal(q.t, q.want, q.start(ctx, q.now, q.head).key)
		}
		q.reads.moves = 0
		require.Equal(q.t, key(last), q.start(ctx, stale, q.head).key)
		require.Less(q.t, q.reads.moves, queueItems/5)
	})
}

// The scans that the last one waits for fail one after another, as they would at their deadlines.
func TestAScanKeepsWaitingWhileOthersGetFurther(t *testing.T) {
	forEachQueue(t, func(q *slowQueue) {
		const others = 5
		ctx := q.t.Context()

		// Each is older than the one before, so that they do not wait for each other.
		var resumes []func()
		q.now += others
		for i := range uint64(others) {
			resumes = append(resumes, q.pauseAt(ctx, q.now-i, q.head))
		}

		last := q.start(ctx, q.tick(), q.head)
		for _, resume := range resumes {
			require.False(q.t, last.done)
			q.reads.failAt = q.reads.moves + 10
			resume()
		}
		require.Equal(q.t, q.want, last.key)
	})
}

func TestAScanDoesNotWaitForOneThatRemembersNothing(t *testing.T) {
	forEachQueue(t, func(q *slowQueue) {
		var ends []func()
		for range 100 {
			_, end := q.table.Begin(nil, nil, q.now, q.now)
			ends = append(ends, end)
		}
		defer q.pause(q.t.Context(), q.head)()
		for _, end := range ends {
			end()
		}

		require.Equal(q.t, q.want, q.start(q.t.Context(), q.tick(), q.head).key)
	})
}

func TestAScanDoesNotWaitForOneThatIsAmongLiveKeys(t *testing.T) {
	forEachQueue(t, func(q *slowQueue) {
		q.commit(mvcc.Put, 1500, queueItems-1500)
		count := q.head
		count.Skip = queueItems
		defer q.pause(q.t.Context(), count)()

		require.NotNil(q.t, q.start(q.t.Context(), q.tick(), q.head).key)
	})
}

// The first scan of several million items leaves a long chain of runs.
func TestAnOlderReadSkipsMostOfALongChain(t *testing.T) {
	const runs = 500
	second := base.DurationTS(time.Second)
	table, now := deletedruns.NewTable(1<<20), runs*second

	first, end := table.Begin(nil, nil, now, now)
	for i := range runs {
		first.Found(mvcc.DeletedRun{From: stored(i), To: stored(i + 1), Since: uint64(i) * second, Keys: 8000})
	}
	end()

	for _, at := range []uint64{now, now - 10*second} {
		scan, end := table.Begin(nil, nil, at, now)
		reached, _ := scan.Skip(stored(0), false)
		end()
		require.Greater(t, reached, stored(runs-30))
	}
}
