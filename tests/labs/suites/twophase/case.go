package twophase

import (
	"errors"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// Case is one call of a step on a prepared key.
type Case struct {
	Rule   string // that the case checks
	Before State
	Want   any    // the answer; errors.Is compares errors
	After  *State // nil: the key does not change
}

// ancient is above the times that Check adds to a key, and below those of all cases.
const ancient = 20

// Times returns ten rising timestamps, drawn from the seed.
func Times(t *judge.T) (at [10]uint64) {
	last := uint64(ancient)
	for i := range at {
		last += 2 + t.Rand().Uint64N(9)
		at[i] = last
	}
	return at
}

// Check prepares a key, runs the step, and compares its answer and the key with the case. The seed
// may give the key an older version and an older rollback mark too. call describes the step.
func (c Case) Check(t *judge.T, key, call string, step func(*Key) any) {
	before, want := c.Before, c.Before
	if c.After != nil {
		want = *c.After
	}
	if t.Rand().IntN(2) == 0 {
		old := []Version{{Start: 3, Commit: 7, Value: "old"}}
		before.Versions, want.Versions = slices.Concat(before.Versions, old), slices.Concat(want.Versions, old)
	}
	if t.Rand().IntN(2) == 0 {
		old := []uint64{1 + 10*t.Rand().Uint64N(2)}
		before.RolledBack, want.RolledBack = slices.Concat(before.RolledBack, old), slices.Concat(want.RolledBack, old)
	}
	e := memdb.New(memdb.Options{})
	if err := before.store(e, key); err != nil {
		t.Fatalf("the suite cannot prepare the key: %v", err)
	}
	var got any
	err := apply(e, key, func(k *Key) error {
		got = step(k)
		err, _ := got.(error)
		return err
	})
	if err != nil {
		got = err
	}
	after, loadErr := load(e, key)
	if loadErr != nil {
		t.Fatalf("%s on a key with %v left rows that cannot be read: %v\nrule: %s", call, before, loadErr, c.Rule)
	}
	told := fmt.Sprintf("key %q: %v\n%s returned %v", key, before, call, shown(got))
	wantErr, _ := c.Want.(error)
	switch {
	case wantErr != nil && !errors.Is(err, wantErr), wantErr == nil && got != c.Want:
		t.Fatalf("%s, not %v\nrule: %s", told, shown(c.Want), c.Rule)
	case !after.Equal(want):
		t.Fatalf("%s\nand left:   %v\ninstead of: %v\nrule: %s", told, after, want, c.Rule)
	}
	t.Logf("%s, and left %v", told, after)
}

func shown(answer any) string {
	switch answer := answer.(type) {
	case nil:
		return "nil"
	case error:
		return fmt.Sprintf("the error %q", answer)
	}
	return fmt.Sprint(answer)
}
