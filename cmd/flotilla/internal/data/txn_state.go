package data

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// The states of a transaction that holds locks.
const (
	txnAlive      = "alive"
	txnExpired    = "expired"
	txnCommitted  = "committed"
	txnRolledBack = "rolled back"
	txnUnknown    = "unknown"
)

// lockEnds says what ends the locks of a transaction in each state.
var lockEnds = map[string]string{
	txnAlive:      "its client commits or rolls back, and may extend the time until then; writers of its keys wait; flotilla txn end forces its end",
	txnExpired:    "the next client that meets one of its locks, or the next round of garbage collection, completes an async commit that has locked all keys, or else rolls the transaction back",
	txnCommitted:  "the next client that meets one of its locks commits that key, and the next round of garbage collection commits all",
	txnRolledBack: "the next client that meets one of its locks removes that lock, and the next round of garbage collection removes all",
	txnUnknown:    "the next round of garbage collection, as the primary key decides; that key has too many versions to show the outcome, or you may not read it",
}

// lockHolder is a transaction that holds locks.
type lockHolder struct {
	Start   uint64  `json:"start_ts,string"`
	Started string  `json:"started"`
	Age     float64 `json:"age_seconds"`
	Primary string  `json:"primary"`
	Locks   int     `json:"locks,omitempty"`
	State   string  `json:"state"`
	Expires string  `json:"expires,omitempty"`
	Commit  uint64  `json:"commit_ts,string,omitempty"`
	EndedBy string  `json:"ended_by"`

	PrimaryOutside bool `json:"primary_outside,omitempty"` // Primary is a whole key outside the keyspace

	// Remaining counts the locks that --resolve could not end, and Unresolved says why.
	Remaining  int    `json:"remaining_locks,omitempty"`
	Unresolved string `json:"unresolved,omitempty"`

	mayBeAlive bool // it has neither expired nor a known outcome
}

// holderOf returns the transaction of a lock. It reads the primary key's history, because asking
// for the status as a client does would roll back an expired transaction.
func (f *kvFlags) holderOf(ctx context.Context, c *client.Client, l client.Lock, now client.Timestamp) (lockHolder, error) {
	if l.PrimaryOutside {
		primary, err := f.historyOutside(ctx, l.Primary)
		return judgeHolder(l, primary, now), err
	}
	if bytes.Equal(l.Key, l.Primary) { // the history of a hot key is long, and adds nothing here
		return judgeHolder(l, client.History{Lock: &l}, now), nil
	}
	primary, err := c.History(ctx, l.Primary)
	return judgeHolder(l, primary, now), err
}

// historyOutside reads a whole key with a client of its own. The history is empty and truncated if
// the user may not read it.
func (f *kvFlags) historyOutside(ctx context.Context, key []byte) (h client.History, err error) {
	whole := f.Cluster
	whole.Keyspace = ""
	err = whole.WithClient(client.Options{}, func(_ context.Context, c *client.Client) (err error) {
		h, err = c.History(ctx, key)
		return err
	})
	if errors.Is(err, client.ErrPermissionDenied) || errors.Is(err, client.ErrKeyspaceDisabled) {
		return client.History{Truncated: true}, nil
	}
	return h, err
}

func judgeHolder(l client.Lock, primary client.History, now client.Timestamp) lockHolder {
	h := lockHolder{
		Start: uint64(l.Start), Started: command.WallTime(l.Start.Time()), Primary: command.Printable(l.Primary),
		Age: max(0, now.Time().Sub(l.Start.Time())).Seconds(), PrimaryOutside: l.PrimaryOutside,
	}
	expires := l.Expires // counts while the prewrite has not reached the primary key
	if primary.Lock != nil && primary.Lock.Start == l.Start {
		expires = primary.Lock.Expires
	}
	h.State, h.Expires = txnAlive, command.WallTime(expires)
	if now.Time().After(expires) {
		h.State = txnExpired
	}
	for _, r := range primary.Records {
		if r.Start == l.Start {
			h.State, h.Expires, h.Commit = txnCommitted, "", uint64(r.Commit)
			if r.Effect == client.EffectRollback {
				h.State = txnRolledBack
			}
		}
	}

	h.mayBeAlive = h.State == txnAlive
	if !showsState(primary, l.Start) {
		h.State = txnUnknown
	}
	h.EndedBy = lockEnds[h.State]
	return h
}

// showsState reports whether the history of a primary key has a transaction's lock or record, or
// goes back far enough to prove that it has not committed.
func showsState(primary client.History, start client.Timestamp) bool {
	if !primary.Truncated || primary.Lock != nil && primary.Lock.Start == start {
		return true
	}
	return slices.ContainsFunc(primary.Records, func(r client.Record) bool {
		isVersion := r.Effect == client.EffectPut || r.Effect == client.EffectDelete
		return r.Start == start || isVersion && r.Commit < start
	})
}

func (h *lockHolder) describe() string {
	if h.State == txnAlive {
		return "alive until " + h.Expires
	}
	return h.State
}

func (h *lockHolder) primaryRemark() string {
	if h.PrimaryOutside {
		return " (outside the keyspace)"
	}
	return ""
}

func (h *lockHolder) age() time.Duration {
	return time.Duration(h.Age * float64(time.Second)).Round(100 * time.Millisecond)
}
