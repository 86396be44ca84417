//go:build keyspaces

package txnsuite

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tikv/client-go/v2/kv"
)

// effect is what a call does to a keyspace.
type effect int

const (
	reads effect = iota
	deletes
	puts
	locks
)

type call struct {
	name string
	effect
	run func() error
}

func errorOf[T any](_ T, err error) error { return err }

// calls returns one call of each kind. Those that succeed keep the model up to date.
func (a *application) calls(ctx context.Context) []call {
	x, y := modelKey(0), modelKey(modelKeys-1)
	large := strings.Repeat("x", 16<<10) // a full keyspace has a margin for smaller puts
	all := []call{
		{"get", reads, func() error { return errorOf(a.get(ctx, x)) }},
		{"batch get", reads, func() error { return errorOf(a.batchGet(ctx, x, y)) }},
		{"scan", reads, func() error { return errorOf(a.scan(ctx, "", "", false)) }},
		{"reverse scan", reads, func() error { return errorOf(a.scan(ctx, "", "", true)) }},
		{"delete range", deletes, func() error { return a.clear(ctx, modelKey(modelKeys/2), "") }},
		{"delete", deletes, func() error { return a.change(ctx, map[string]string{x: ""}) }},
		{"batch delete", deletes, func() error { return a.change(ctx, map[string]string{x: "", y: ""}) }},
		{"put", puts, func() error { return a.change(ctx, map[string]string{x: large}) }},
		{"batch put", puts, func() error { return a.change(ctx, map[string]string{x: large, y: large}) }},
	}
	switch c := a.keys.(type) {
	case rawKeys:
		all = append(all,
			call{"time to live", reads, func() error { return errorOf(c.GetKeyTTL(ctx, []byte(x))) }},
			call{"checksum", reads, func() error { return errorOf(c.Checksum(ctx, nil, nil)) }},
			call{"compare and swap", puts, func() error {
				_, _, err := c.CompareAndSwap(ctx, []byte("absent"), nil, []byte("refused"))
				return err
			}})
	case txnKeys:
		all = append(all, call{"pessimistic lock", locks, func() error {
			txn, err := c.Begin()
			if err != nil {
				return err
			}
			txn.SetPessimistic(true)
			if err := txn.LockKeys(ctx, kv.NewLockCtx(txn.StartTS(), kv.LockAlwaysWait, time.Now()), []byte(c.prefix+"absent")); err != nil {
				return err
			}
			return txn.Rollback()
		}})
	}
	return all
}

// wantRefusals expects that the calls with some effects fail with a reason, and that the others work.
// The client would retry a region error for 20 seconds or more, which is beyond the context's limit.
func (a *application) wantRefusals(t *testing.T, reason string, refused ...effect) {
	t.Helper()
	ctx := within(t, 19*time.Second)
	for _, c := range a.calls(ctx) {
		switch err := c.run(); {
		case ctx.Err() != nil:
			t.Fatalf("%s, %s: no prompt answer: %v", a.name, c.name, err)
		case !slices.Contains(refused, c.effect):
			if err != nil {
				t.Errorf("%s, %s: %v", a.name, c.name, err)
			}
		case err == nil || !strings.Contains(err.Error(), reason):
			t.Errorf("%s, %s: error %v, want one with %q", a.name, c.name, err, reason)
		}
	}
}

// otherKind connects the wrong client to each keyspace that has a kind.
func (s *sharing) otherKind(t *testing.T) {
	for name, c := range map[string]keys{"txn2": s.connectRaw(t, "txn2"), "raw2": txnKeys{suite: open(t, s.in("raw2"))}} {
		newApplication(name, c, s.seed).wantRefusals(t, "wrong kind of keys", reads, deletes, puts, locks)
	}
}

// refusals closes one keyspace of each kind in every way, while its client stays connected.
func (s *sharing) refusals(t *testing.T) {
	closed := slices.DeleteFunc(slices.Clone(s.all), func(a *application) bool { return strings.HasSuffix(a.name, "2") })
	for _, a := range closed {
		s.order(t, "disable", a.name)
		a.wantRefusals(t, "keyspace is not enabled", reads, deletes, puts, locks)
		s.order(t, "enable", a.name)

		s.order(t, "revoke", a.name)
		a.wantRefusals(t, "permission denied", reads, deletes, puts, locks)
		s.order(t, "grant", a.name, "right", "read")
		a.wantRefusals(t, "permission denied", deletes, puts, locks)
		s.order(t, "grant", a.name, "right", "write")
		check(t, a.compare(within(t, time.Minute), "", ""))
		s.order(t, "limit", a.name)
	}
	for _, a := range closed {
		waitFor(t, a.name+" is full", func() bool {
			return a.change(within(t, time.Minute), map[string]string{probe: strings.Repeat("full", 4<<10)}) != nil
		})
		s.order(t, "confirm", "")
		a.wantRefusals(t, "keyspace is full", puts)
	}
	for _, a := range s.all {
		check(t, a.compare(within(t, time.Minute), "", ""))
		if !slices.Contains(closed, a) {
			check(t, a.step(within(t, time.Minute)))
		}
	}
}

// deleteToTheEnd deletes raw keys without an upper bound, in a keyspace of several regions.
func (s *sharing) deleteToTheEnd(t *testing.T) {
	ctx, a := within(t, time.Minute), s.all[slices.IndexFunc(s.all, func(a *application) bool { return a.name == "raw1" })]
	c, first, last := a.keys.(rawKeys), modelKey(0), modelKey(modelKeys)
	s.putAll(t, first, "first")
	s.putAll(t, last, "last")
	check(t, a.splitAt(ctx, last))
	if deletesOpenRanges {
		check(t, c.DeleteRange(ctx, []byte(first), nil))
		a.model = map[string]string{probe: a.model[probe]}
	} else {
		wantError(t, c.DeleteRange(ctx, []byte(first), nil), "give an upper bound")
		check(t, c.DeleteRange(ctx, nil, nil)) // the client takes equal bounds for an empty range
		check(t, c.DeleteRange(ctx, []byte(last), nil))
		delete(a.model, last)
	}
	for _, a := range s.all {
		check(t, a.compare(ctx, "", ""))
	}
}
