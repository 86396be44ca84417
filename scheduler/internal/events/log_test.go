package events

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

var errLost = errors.New("no response")

func open(ctx context.Context, kv storage.KV) *Log {
	return New(ctx, Options{KV: kv, Config: settings.Default(), Env: env.Real(), Logger: slog.New(slog.DiscardHandler)})
}

func read(t *testing.T, l *Log, q admin.EventQuery) *admin.Events {
	t.Helper()
	page, err := l.Read(t.Context(), q)
	require.NoError(t, err)
	return page
}

func texts(events []admin.Event) (all []string) {
	for _, e := range events {
		all = append(all, e.Text)
	}
	return all
}

func everything(t *testing.T, l *Log) []string {
	t.Helper()
	return texts(read(t, l, admin.EventQuery{Limit: 2 * Kept}).Events)
}

// unreliable loses writes and responses, and delivers some writes just before a later one.
type unreliable struct {
	storage.KV
	rand *rand.Rand // nil: no faults
	late []storage.Txn
}

func (u *unreliable) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	if u.rand == nil {
		return u.KV.Commit(ctx, txn)
	}
	if len(u.late) > 0 && u.rand.IntN(2) == 0 {
		_, _ = u.KV.Commit(ctx, u.late[0])
		u.late = u.late[1:]
	}
	switch u.rand.IntN(9) {
	case 0:
	case 1:
		_, _ = u.KV.Commit(ctx, txn)
	case 2:
		u.late = append(u.late, txn)
	default:
		return u.KV.Commit(ctx, txn)
	}
	return 0, errLost
}

// Requests change settings and record events while writes fail in every way, and leaders change.
func TestAcknowledgedEventsAreReadOnceAndInOrder(t *testing.T) {
	for seed := range uint64(100) {
		ctx, rnd, memory := t.Context(), rand.New(rand.NewPCG(seed, 0)), storage.NewMemory()
		kv := &unreliable{KV: memory, rand: rnd}
		var l *Log
		elect := func() {
			revision, err := memory.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Put(storage.LeaderPath, nil)}})
			require.NoError(t, err)
			l = open(ctx, storage.Guarded(kv, storage.Cond{Key: storage.LeaderPath, Revision: revision}))
		}
		elect()
		var followed []admin.Event
		var next uint64
		follow := func(limit int) {
			page := read(t, l, admin.EventQuery{After: &next, Limit: limit})
			followed, next = append(followed, page.Events...), page.Next
		}
		var acknowledged []string
		for i := range 100 {
			name := fmt.Sprint("caller ", i)
			ctx, request := Begin(ctx, admin.Caller{Certificate: name}, func() *Log { return l })
			switch rnd.IntN(10) {
			case 0:
				elect()
			case 1, 2:
				follow(1 + rnd.IntN(8))
			case 3, 4, 5:
				Record(ctx, "operator", "by hand")
				if request.Finish(ctx) {
					acknowledged = append(acknowledged, name)
				}
			default:
				if storage.Replace(ctx, l, storage.Put(storage.SettingsPath, fmt.Appendf(nil, `{"x": %d}`, i))) == nil && request.Finish(ctx) {
					acknowledged = append(acknowledged, name)
				}
			}
		}
		elect()
		follow(1000)
		require.Equal(t, read(t, l, admin.EventQuery{Limit: 1000}).Events, followed, "seed %d", seed)

		var callers []string
		value := "unset"
		for i, e := range followed {
			require.EqualValues(t, i+1, e.ID, "seed %d", seed)
			require.NotContains(t, callers, e.Certificate, "seed %d: an event is repeated", seed)
			callers = append(callers, e.Certificate)
			if e.Kind == "setting" {
				was := value
				value = strings.TrimPrefix(e.Certificate, "caller ")
				require.Equal(t, fmt.Sprintf("x changed from %s to %s", was, value), e.Text, "seed %d", seed)
			}
		}
		stored, err := memory.Get(ctx, storage.SettingsPath)
		require.NoError(t, err)
		require.Equal(t, `{"x": `+value+`}`, string(stored.Value), "seed %d", seed)
		require.Equal(t, acknowledged, slices.DeleteFunc(callers, func(name string) bool { return !slices.Contains(acknowledged, name) }), "seed %d", seed)
	}
}

func TestConcurrentWritersTakeTurns(t *testing.T) {
	l := open(t.Context(), storage.NewMemory())
	var writers sync.WaitGroup
	var failed atomic.Bool
	for i := range 8 {
		writers.Go(func() {
			for j := range 20 {
				ctx, request := Begin(t.Context(), admin.Caller{}, func() *Log { return l })
				Record(ctx, "operator", "%d %d", i, j)
				if storage.Replace(ctx, l, storage.Put(storage.SettingsPath, fmt.Appendf(nil, `{"x": "%d %d"}`, i, j))) != nil || !request.Finish(ctx) {
					failed.Store(true)
				}
			}
		})
	}
	writers.Wait()
	require.False(t, failed.Load())
	require.Len(t, everything(t, l), 8*20*2)
}

func TestTheLogIsBounded(t *testing.T) {
	memory := storage.NewMemory()
	l := open(t.Context(), memory)
	for i := range Kept + 123 {
		if l.Note(admin.Event{Kind: "plan", Text: "short"}); i%maxQueued == 0 {
			l.flush(nil)
		}
	}
	long := strings.Repeat("\"\x1b<ü\n\xff", 1000)
	ctx, _ := Begin(t.Context(), admin.Caller{Cause: "request", Request: long, Certificate: long, Address: long, Via: long}, nil)
	l.Record(ctx, "plan", long)

	items, err := memory.Range(t.Context(), storage.EventPrefix, storage.EventPath(1<<63), 0)
	require.NoError(t, err)
	require.Len(t, items, Kept)
	require.Less(t, len(items[Kept-1].Value), 1200)
	page := read(t, l, admin.EventQuery{After: new(uint64(7)), Limit: 1})
	require.EqualValues(t, []uint64{125, 125}, []uint64{page.Oldest, page.Events[0].ID})
	newest := read(t, l, admin.EventQuery{Limit: 1}).Events[0]
	require.Regexp(t, "^[\" <ü\ufffd]+\\.\\.\\.$", newest.Text)
}

func TestEventsWaitWhileTheStorageFails(t *testing.T) {
	memory := storage.NewMemory()
	l := open(t.Context(), memory)
	memory.BeforeCommit(func(storage.Txn) error { return errLost })
	ctx, request := Begin(t.Context(), admin.Caller{Request: "POST /new/route"}, func() *Log { return l })
	require.False(t, request.Finish(ctx))
	for range maxQueued + 4 {
		l.Note(admin.Event{Text: "noted"})
	}
	memory.BeforeCommit(nil)
	l.flush(nil)
	all := everything(t, l)
	require.Len(t, all, maxQueued+1)
	require.Equal(t, "POST /new/route", all[0])
	require.Contains(t, all[maxQueued], "5 events are lost")

	ctx, request = Begin(t.Context(), admin.Caller{}, func() *Log { return nil })
	Record(ctx, "operator", "after the end of the term")
	require.False(t, request.Finish(ctx))

	gone, leave := context.WithCancel(t.Context())
	leave()
	l.Record(gone, "operator", "its caller has left")
	require.Contains(t, everything(t, l), "its caller has left")
}

// stuck never responds to a write of events.
type stuck struct{ storage.KV }

func (s stuck) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	if slices.ContainsFunc(txn.Then, func(op storage.Op) bool { return op.Key == storage.NewestEventPath }) {
		<-ctx.Done()
	}
	return s.KV.Commit(ctx, txn)
}

func TestAStuckEventDelaysNoOtherWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := open(t.Context(), stuck{storage.NewMemory()}), time.Now()
		var recording sync.WaitGroup
		recording.Go(func() { l.Record(t.Context(), "plan", "never stored") })
		synctest.Wait()
		l.Note(admin.Event{})
		require.NoError(t, storage.Replace(t.Context(), l, storage.Put(storage.IDPath, nil)))
		require.Zero(t, time.Since(began))
		recording.Wait()
		require.Equal(t, writeTimeout, time.Since(began))
	})
}

func TestDamageStopsNothing(t *testing.T) {
	memory := storage.NewMemory()
	l := open(t.Context(), memory)
	l.Record(t.Context(), "plan", "one")
	l.Record(t.Context(), "plan", "two")
	_, err := memory.Commit(t.Context(), storage.Txn{Then: []storage.Op{
		storage.Put(storage.NewestEventPath, []byte("?")), storage.Put(storage.EventPath(1), []byte("?")),
	}})
	require.NoError(t, err)
	l.Record(t.Context(), "plan", "three")
	require.Equal(t, []string{"two", "three"}, everything(t, l))
}

func TestPagesAgreeWithAList(t *testing.T) {
	rnd, l := rand.New(rand.NewPCG(1, 0)), open(t.Context(), storage.NewMemory())
	l.kept = readBatch + 50
	kinds := []string{"store", "plan", "gc"}
	for range readBatch + 100 {
		l.enqueue(admin.Caller{Certificate: kinds[rnd.IntN(2)]}, admin.Event{Kind: kinds[rnd.IntN(3)], Store: rnd.Uint64N(3)})
	}
	l.flush(nil)
	all := read(t, l, admin.EventQuery{Limit: 1000}).Events
	require.Len(t, all, int(l.kept))
	for range 30 {
		q := admin.EventQuery{
			Limit: 20 + rnd.IntN(200), Kinds: kinds[:rnd.IntN(3)], Store: rnd.Uint64N(3),
			Certificate: []string{"", "plan"}[rnd.IntN(2)], Since: all[rnd.IntN(100)].Time,
		}
		want := slices.DeleteFunc(slices.Clone(all), func(e admin.Event) bool {
			return len(q.Kinds) == 1 && e.Kind != "store" || len(q.Kinds) == 2 && e.Kind == "gc" ||
				q.Store > 0 && e.Store != q.Store || q.Certificate != "" && e.Certificate == "store" || e.Time.Before(q.Since)
		})
		var backward, forward []admin.Event
		for q, more := q, true; more; q.Before = backward[0].ID {
			page := read(t, l, q)
			backward, more = append(page.Events, backward...), page.More
		}
		q.After = new(uint64)
		for more := true; more; {
			page := read(t, l, q)
			require.LessOrEqual(t, len(page.Events), q.Limit)
			forward, more, q.After = append(forward, page.Events...), page.More, &page.Next
		}
		require.Equal(t, want, backward)
		require.Equal(t, want, forward)
		require.Equal(t, all[len(all)-1].ID, *q.After)
	}
	require.Zero(t, read(t, l, admin.EventQuery{After: new(uint64(1<<64 - 1)), Wait: time.Hour}).Next, "the log has begun again")
}

func TestASearchFindsTextsAndCallersInAnyCase(t *testing.T) {
	l := open(t.Context(), storage.NewMemory())
	l.enqueue(admin.Caller{}, admin.Event{Text: "keyspace Shop is ready"})
	l.enqueue(admin.Caller{Certificate: "admin", User: "alice"}, admin.Event{Text: "keyspace mail is dropped"})
	l.enqueue(admin.Caller{Address: "10.0.0.7"}, admin.Event{Text: "user shop is revoked"})
	l.flush(nil)

	for text, want := range map[string][]uint64{"sHOP": {1, 3}, "alice": {2}, "10.0.0.7": {3}, "bob": nil} {
		var found []uint64
		for _, e := range read(t, l, admin.EventQuery{Text: text}).Events {
			found = append(found, e.ID)
		}
		require.Equal(t, want, found, text)
	}
}

func TestALongPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term, end := context.WithCancel(t.Context())
		l, began := open(term, storage.NewMemory()), time.Now()
		q := admin.EventQuery{After: new(uint64), Kinds: []string{"plan"}, Wait: 10 * time.Second}
		time.AfterFunc(time.Second, func() { l.Record(term, "gc", "other") })
		time.AfterFunc(2*time.Second, func() { l.Record(term, "plan", "wanted") })
		page := read(t, l, q)
		require.Equal(t, []string{"wanted"}, texts(page.Events))
		require.Equal(t, 2*time.Second, time.Since(began))

		q.After = &page.Next
		time.AfterFunc(time.Second, func() { l.Record(term, "gc", "other") })
		require.Equal(t, &admin.Events{Events: []admin.Event{}, Next: 3, Oldest: 1}, read(t, l, q))
		require.Equal(t, 12*time.Second, time.Since(began))

		failures := make(chan error, maxWaiting+1)
		for range cap(failures) {
			go func() {
				_, err := l.Read(t.Context(), q)
				failures <- err
			}()
		}
		require.Equal(t, errCrowded, <-failures)
		end()
		for range maxWaiting {
			require.Equal(t, errTermEnded, <-failures)
		}
	})
}
