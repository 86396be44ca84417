package events

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const (
	// Kept is the number of events that the log keeps.
	Kept = 10_000

	maxTextBytes = 700 // of an event's text
	maxNameBytes = 80  // of each of its other texts
	maxQueued    = 1000
	maxBatch     = 50 // events in one transaction, where each takes two operations

	writeTimeout = 3 * time.Second
)

// Options configures a Log.
type Options struct {
	KV     storage.KV      // guarded by the term's leader key
	Config settings.Config // of this member; it supplies the value of a key that is not set
	Env    env.Env
	Logger *slog.Logger
}

// Log is the audit log during one term. It is also the KV through which the term writes.
type Log struct {
	storage.KV
	o     Options
	term  context.Context
	kept  uint64 // Kept, except in tests
	flaps flaps

	writing *env.Slots // held from reading the newest id until the write has ended
	waiting atomic.Int64

	mu      sync.Mutex
	queue   []*entry      // events that are not known to be stored, oldest first
	dropped int           // events that did not fit into the queue
	written chan struct{} // closed and replaced after each write
}

// entry is an event on its way to the storage.
type entry struct {
	event  admin.Event // has an ID once a write of it has begun; guarded by Log.writing
	stored atomic.Bool
}

// New returns the log for a term that lasts until ctx ends.
func New(ctx context.Context, o Options) *Log {
	return &Log{KV: o.KV, o: o, term: ctx, kept: Kept, writing: env.NewSlots(o.Env, 1), written: make(chan struct{})}
}

// Commit commits a transaction together with the events that describe it.
func (l *Log) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	described, err := l.describe(ctx, txn)
	if err != nil {
		return 0, err
	}
	if len(described) == 0 {
		return l.KV.Commit(ctx, txn)
	}
	if err := l.writing.Acquire(ctx); err != nil {
		return 0, err
	}
	defer l.writing.Release()
	var entries []*entry
	for _, e := range described {
		entries = append(entries, l.newEntry(callerOf(ctx), e))
	}
	for {
		h, err := l.readHead(ctx)
		if err != nil {
			return 0, err
		}
		revision, err := l.write(ctx, h, txn, entries)
		if !errors.Is(err, storage.ErrConflict) {
			return revision, err
		}
		// The conflict is the caller's, unless an earlier write with an unknown outcome has arrived.
		if now, err := l.readHead(ctx); err != nil {
			return 0, err
		} else if now == h {
			return 0, storage.ErrConflict
		}
	}
}

// Record stores an event whose caller is in ctx, and waits for at most one time-out. An event that
// cannot be stored now stays in the queue, and a request that has caused it fails to finish.
func (l *Log) Record(ctx context.Context, kind, text string) {
	e := l.enqueue(callerOf(ctx), admin.Event{Kind: kind, Text: text})
	l.flush(e)
	if r := requestOf(ctx); r != nil {
		r.await(e)
	}
}

// Note queues an event of the scheduler itself, and does not wait. An Observer stores it.
func (l *Log) Note(e admin.Event) { l.enqueue(byScheduler, e) }

func (l *Log) enqueue(by admin.Caller, event admin.Event) *entry {
	e := l.newEntry(by, event)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) < maxQueued {
		l.queue = append(l.queue, e)
	} else {
		l.dropped++
	}
	return e
}

func (l *Log) newEntry(by admin.Caller, e admin.Event) *entry {
	e.Time, e.Caller, e.Text = l.o.Env.Now().UTC(), by, oneLine(keyspace.HideSecrets(e.Text), maxTextBytes)
	for _, name := range []*string{&e.Kind, &e.Request, &e.Certificate, &e.User, &e.Address, &e.Via} {
		*name = oneLine(keyspace.HideSecrets(*name), maxNameBytes)
	}
	return &entry{event: e}
}

// oneLine returns text without control characters, and cuts it to a number of bytes of JSON.
func oneLine(text string, limit int) string {
	const cut = "..."
	var line strings.Builder
	for _, r := range text {
		if !unicode.IsPrint(r) {
			r = ' '
		}
		if limit -= len(string(r)); r == '"' || r == '\\' {
			limit--
		}
		if limit < len(cut) {
			return line.String() + cut
		}
		line.WriteRune(r)
	}
	return line.String()
}

// flush stores the queue up to an entry, or all of it if that is nil. It does not use the context of
// a request, because a caller that disconnects must not escape the log.
func (l *Log) flush(until *entry) {
	if len(l.queued()) == 0 {
		return
	}
	ctx, cancel := env.WithTimeout(l.term, l.o.Env, writeTimeout)
	defer cancel()
	var err error
	for err == nil && len(l.queued()) > 0 && (until == nil || !until.stored.Load()) {
		if err = l.storeBatch(ctx); errors.Is(err, storage.ErrConflict) {
			err = nil // an earlier write with an unknown outcome has arrived
		}
	}
	if err != nil && l.term.Err() == nil {
		l.o.Logger.Warn("cannot store events, trying again", "err", err)
	}
}

// queued returns the oldest entries that are not stored.
func (l *Log) queued() []*entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = slices.DeleteFunc(l.queue, func(e *entry) bool { return e.stored.Load() })
	if l.dropped > 0 && len(l.queue) < maxQueued {
		text := fmt.Sprintf("%d events are lost, because the scheduler could not store them in time", l.dropped)
		l.queue, l.dropped = append(l.queue, l.newEntry(byScheduler, admin.Event{Kind: "cluster", Text: text})), 0
	}
	return slices.Clone(l.queue[:min(len(l.queue), maxBatch)])
}

func (l *Log) storeBatch(ctx context.Context) error {
	if err := l.writing.Acquire(ctx); err != nil {
		return err
	}
	defer l.writing.Release()
	h, err := l.readHead(ctx)
	if err != nil {
		return err
	}
	var batch []*entry
	for _, e := range l.queued() {
		// A write that failed may have taken effect. If it has not by now, it never will, or else
		// the write below conflicts with it.
		if id := e.event.ID; id != 0 && id <= h.newest {
			item, err := l.KV.Get(ctx, storage.EventPath(id))
			if err != nil {
				return err
			}
			e.stored.Store(item != nil && bytes.Equal(item.Value, encode(e.event)))
		}
		if !e.stored.Load() {
			batch = append(batch, e)
		}
	}
	if len(batch) > 0 {
		_, err = l.write(ctx, h, storage.Txn{}, batch)
	}
	return err
}

// write commits txn with entries as the events after h, and deletes as many old ones.
// REQUIRES: l.writing.
func (l *Log) write(ctx context.Context, h head, txn storage.Txn, entries []*entry) (int64, error) {
	txn.If = append(slices.Clip(txn.If), storage.Cond{Key: storage.NewestEventPath, Revision: h.revision})
	txn.Then = slices.Clip(txn.Then)
	id := h.newest
	for _, e := range entries {
		id++
		e.event.ID = id
		txn.Then = append(txn.Then, storage.Put(storage.EventPath(id), encode(e.event)))
		if id > l.kept {
			txn.Then = append(txn.Then, storage.Delete(storage.EventPath(id-l.kept)))
		}
	}
	txn.Then = append(txn.Then, storage.Put(storage.NewestEventPath, storage.EncodeNumber(id)))
	revision, err := l.KV.Commit(ctx, txn)
	for _, e := range entries {
		e.stored.Store(err == nil)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.written) // also after an error, because the write may have taken effect
	l.written = make(chan struct{})
	return revision, err
}

func encode(e admin.Event) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(e) // it has only numbers, strings and a time of the clock
	return text.Bytes()
}

// head is the id of the newest event, with the revision of the key that holds it.
type head struct {
	newest   uint64
	revision int64
}

// readHead falls back to the keys of the events if the id is damaged, because that is no reason to
// reject every change of the cluster.
func (l *Log) readHead(ctx context.Context) (head, error) {
	item, err := l.KV.Get(ctx, storage.NewestEventPath)
	if item == nil || err != nil {
		return head{}, err
	}
	h := head{revision: item.Revision}
	if h.newest, err = storage.DecodeNumber(item); err == nil {
		return h, nil
	}
	err = storage.Scan(ctx, l.KV, storage.EventPrefix, func(it storage.Item) error {
		id, _ := storage.ParseID(it.Key, storage.EventPrefix) // 0 if it is damaged
		h.newest = max(h.newest, id)
		return nil
	})
	return h, err
}
