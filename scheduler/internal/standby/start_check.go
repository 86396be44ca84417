package standby

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const (
	// An election takes less than two of the leader's leases. With electionMargin, the default lease gives
	// ten seconds, after which a cluster without a leader counts as having been down.
	electionMargin = 4 * time.Second

	// checkTimeout is how long a site that starts again waits for its follower. The follower's host or
	// the other site's storage may be down for good.
	checkTimeout = 30 * time.Second

	// forgetAfter is how long an idle follower must be silent during one term before the site has none.
	forgetAfter = 24 * time.Hour
)

// checkState is the value at storage.FollowerPath.
type checkState string

const (
	noFollower checkState = ""
	checked    checkState = "checked"
	unchecked  checkState = "unchecked"
)

// StartCheck keeps probes away from a site that starts again, until its follower has looked for a
// promotion of the other site. A site without a follower never waits. It is safe for concurrent use.
//
// The state is stored beside the catalog, so it needs no feature level, and outlasts a second election.
type StartCheck struct {
	kv    storage.KV
	env   env.Env
	began time.Time

	writing env.Mutex // is held while state changes
	state   atomic.Pointer[checkState]
	heard   atomic.Pointer[time.Time] // an idle follower's last report, or the beginning of the term
}

// OpenStartCheck loads the state for a term that follows some time without a leader.
//
// REQUIRES: the term has not raised the bound of timestamps yet, which would hide that time from the next term.
func OpenStartCheck(ctx context.Context, kv storage.KV, e env.Env, withoutLeader, lease time.Duration) (*StartCheck, error) {
	item, err := kv.Get(ctx, storage.FollowerPath)
	if err != nil {
		return nil, err
	}

	c := &StartCheck{kv: kv, env: e, began: e.Now(), writing: env.NewMutex(e)}
	c.heard.Store(&c.began)
	c.state.Store(new(noFollower))
	if item != nil {
		c.state.Store(new(checkState(item.Value)))
	}
	if withoutLeader > 2*lease+electionMargin {
		err = c.change(ctx, checked, unchecked)
	}
	return c, err
}

// Run ends the wait, and forgets a follower that was removed. It returns when ctx ends.
func (c *StartCheck) Run(ctx context.Context) {
	for c.env.Sleep(ctx, checkTimeout) == nil { // the next round repeats a write that has failed
		_ = c.change(ctx, unchecked, checked)
		if c.silence() > forgetAfter {
			_ = c.change(ctx, checked, noFollower)
		}
	}
}

// AddTo returns a catalog that has the field Standby.Unchecked. It does not change the given catalog.
func (c *StartCheck) AddTo(catalog *keyspace.Catalog) *keyspace.Catalog {
	if !c.waits(&catalog.Standby) {
		return catalog
	}

	marked := *catalog
	marked.Standby.Unchecked = true
	return &marked
}

func (c *StartCheck) waits(s *keyspace.Standby) bool {
	return *c.state.Load() == unchecked && s.Role == keyspace.Serving && c.env.Now().Sub(c.began) < checkTimeout
}

func (c *StartCheck) hasFollower() bool { return *c.state.Load() != noFollower }

func (c *StartCheck) silence() time.Duration { return c.env.Now().Sub(*c.heard.Load()) }

// hear takes the report of an idle follower.
func (c *StartCheck) hear(ctx context.Context, hasChecked bool) error {
	c.heard.Store(new(c.env.Now()))
	if hasChecked && c.hasFollower() {
		return c.change(ctx, unchecked, checked)
	}
	return c.change(ctx, noFollower, checked)
}

// change replaces one state with another, and does nothing in the other states.
func (c *StartCheck) change(ctx context.Context, from, to checkState) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	if *c.state.Load() != from {
		return nil
	}

	op := storage.Put(storage.FollowerPath, []byte(to))
	if to == noFollower {
		op = storage.Delete(storage.FollowerPath)
	}
	_, err := c.kv.Commit(ctx, storage.Txn{Then: []storage.Op{op}})
	if err == nil {
		c.state.Store(&to)
	}
	return err
}
