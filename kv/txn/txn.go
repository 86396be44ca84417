package txn

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/internal/lockwait"
	"github.com/flotillakv/flotilla/kv/latch"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// Options configures a KV.
type Options struct {
	Env    env.Env // nil: the real one
	Limits request.Limits
	Room   request.Room // memory for large responses; nil means unlimited
	// AnswerBytes limits the size of a response. The default is 192 MiB, and so is the maximum,
	// except for a Read with AnySize: its maximum is 1,792 MiB.
	AnswerBytes int
	Locks       *memlock.Table // follows the lock family of the backend's engine

	// BeginScan returns the runs of deleted keys for a scan of the encoded keys in [from, to) at a
	// timestamp. now is a recent one. It is called before the scan takes its view, and end after the
	// scan. If it is nil, scans read every deleted key.
	BeginScan func(from, to []byte, at, now uint64) (runs mvcc.DeletedRuns, end func())

	// KeepsHead selects the encoded keys for which scans with Heads must be cheap. It may be nil.
	KeepsHead func(key []byte) bool

	// Now returns a new timestamp of the scheduler; nil: times of requests are not checked.
	Now func(context.Context) (uint64, error)

	// Catalog returns the store's catalog, or nil if it has none. Each keyspace in the catalog has its
	// own max_ts. If Catalog is nil, all keys share one.
	Catalog func() *keyspace.Index

	// Region returns the descriptor of a replica, or nil. It must be set if Catalog is. Every read
	// calls both, so they must be cheap.
	Region func(id uint64) *metapb.Region

	// Spare reports whether an expired lock must still count as alive, because its client may have
	// been unable to extend it. ttl is in milliseconds. It may wait for the scheduler. nil spares none.
	Spare func(ctx context.Context, start, ttl uint64) bool

	// Closed lets followers serve reads. It needs Now. With nil, only leaders serve them.
	Closed *closedtime.Options

	Deadlines Deadlines        // may be nil
	Date      func() time.Time // the time from which deadlines count; nil means Env.Now

	// ReportWaits sends a report to the cluster's deadlock detector, after it has filled in the ids of
	// the store. If it is nil, only the deadlocks within this store are found.
	ReportWaits func(context.Context, *waitpb.Report) (*waitpb.Reply, error)

	Metrics prometheus.Registerer // may be nil

	Steps Steps // the zero value is package percolator
}

// KV serves transactional requests. Its methods may be called from any goroutine. Keys in
// requests and answers are user keys, never encoded. A method may reorder a list of keys that is
// too long for one write.
type KV struct {
	backend backend.Backend
	env     env.Env
	limits  request.Limits
	room    request.Room
	latches *latch.Latches
	locks   *memlock.Table
	times   times
	maxTS   maxTS
	flights *flights
	fences  fences
	settler *settler
	closed  *closedtime.Keeper // may be nil
	waits   *lockwait.Table
	recent  recent
	writers writers
	steps   Steps
	catalog func() *keyspace.Index

	appenders appenders

	beginScan func(from, to []byte, at, now uint64) (mvcc.DeletedRuns, func()) // may be nil
	keepsHead func(key []byte) bool                                            // likewise
	slowScans slowScans

	largestAnswer int // for a Read with AnySize

	spare func(ctx context.Context, start, ttl uint64) bool

	deadlines Deadlines // may be nil
	date      func() time.Time
}

// Clients ask for 5,120 keys or 256 rows at once, whatever their values are, and cannot be told to
// ask for fewer. Room bounds the sum of all answers.
const (
	answerBytes        = 192 << 20  // kv/client accepts messages of up to 256 MiB
	largestAnswerBytes = 1792 << 20 // 256 of the longest values fit, and a message stays below 2 GiB
)

// New returns a KV over a backend.
func New(b backend.Backend, o Options) *KV {
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.Limits == (request.Limits{}) {
		o.Limits = request.DefaultLimits()
		o.Limits.AnswerBytes = answerBytes
		if o.AnswerBytes > 0 {
			o.Limits.AnswerBytes = min(answerBytes, o.AnswerBytes)
		}
	}
	if o.Date == nil {
		o.Date = o.Env.Now
	}
	if o.Catalog == nil {
		o.Catalog = func() *keyspace.Index { return nil }
	}
	kv := &KV{
		env: o.Env, limits: o.Limits, room: o.Room, locks: o.Locks, fences: fences{env: o.Env},
		latches: latch.New(o.Env), times: times{now: o.Now, env: o.Env}, spare: o.Spare,
		maxTS:   maxTS{store: o.Locks, keyspaces: newKeyspaceTimes(o.Catalog), region: o.Region},
		settler: newSettler(o.Env, o.Now, o.Locks), steps: o.Steps.withDefaults(),
		largestAnswer: max(o.Limits.AnswerBytes, min(o.AnswerBytes, largestAnswerBytes)), deadlines: o.Deadlines, date: o.Date,
		beginScan: o.BeginScan, keepsHead: o.KeepsHead, slowScans: slowScans{env: o.Env}, catalog: o.Catalog,
	}
	kv.flights = newFlights(o.Env, &kv.maxTS)
	if o.Closed != nil {
		kv.closed = closedtime.New(*o.Closed, commits{kv})
	}
	kv.waits = lockwait.New(lockwait.Options{Env: o.Env, Check: kv.refusal, Detect: o.ReportWaits, Metrics: o.Metrics})
	kv.backend = announcing{b, kv.waits}
	b.OnLead(kv.waits.OnLead)
	b.OnLead(kv.settler.forget)
	b.OnLead(func(region, _ uint64) { kv.appenders.endAll(region) })
	return kv
}

// sortedKeys checks the keys of a write, and returns them in order and without duplicates.
// Encoding preserves that order.
func (kv *KV) sortedKeys(users [][]byte) ([][]byte, error) {
	sorted := true
	for i, user := range users {
		if err := kv.limits.CheckKey(user); err != nil {
			return nil, err
		}
		sorted = sorted && (i == 0 || bytes.Compare(users[i-1], user) < 0)
	}
	if sorted {
		return users, nil
	}
	users = kv.reorderable(users)
	slices.SortFunc(users, bytes.Compare)
	var last []byte
	return moveToFront(users, func(user []byte) bool {
		repeated := bytes.Equal(user, last)
		last = user
		return !repeated
	}), nil
}

// reorderable returns a copy of a short list of keys, and a long one itself. Only the size of a
// message limits that list, and its copy can be eight times as large as the message.
func (kv *KV) reorderable(users [][]byte) [][]byte {
	if len(users) > kv.limits.WriteKeys/rowsOfKey {
		return users
	}
	return slices.Clone(users)
}

// moveToFront moves the wanted keys to the front, in their order, and returns them. The other keys
// stay in the list, so that its owner can repeat the request.
func moveToFront(users [][]byte, wanted func(user []byte) bool) [][]byte {
	n := 0
	for i, user := range users {
		if wanted(user) {
			users[n], users[i] = user, users[n]
			n++
		}
	}
	return users[:n]
}

func encodeKeys(users [][]byte) []percolator.Key {
	keys := make([]percolator.Key, len(users))
	for i, user := range users {
		keys[i] = percolator.KeyOf(user)
	}
	return keys
}

// checkStart refuses a start time that no transaction can have.
func checkStart(start uint64) error {
	if start == 0 || start == percolator.Newest {
		return request.Invalidf("%d is not the start time of a transaction", start)
	}
	return nil
}
