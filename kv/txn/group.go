package txn

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Group is concurrent requests for one region that share a view, an iterator and a write.
// Each succeeds or fails by itself. A group belongs to one goroutine.
//
// A request that would have to wait, or that is invalid or too large, does not join: the caller
// passes it to KV.Prewrite or KV.Commit. A group should hold only prewrites or only commits,
// because a store that is short of space still takes commits.
type Group struct {
	kv      *KV
	all     commands
	writing commands // those of them that wait for the write
}

// ErrApart is in the Outcome of a request that the group could not serve. Nothing was written,
// and the caller serves the request by itself.
var ErrApart = errors.New("the request cannot be served in a group")

// Group returns an empty group. Once a request has joined, the caller must call Execute or Submit.
func (kv *KV) Group() *Group { return &Group{kv: kv} }

// Prewrite adds a request, and returns where Execute will leave its outcome. It returns nil
// if the request does not join.
//
// A request that the group serves never passes [KV.Prewrite], so a new check belongs in both
// methods, or in checkPrewrite, which both call. Here a failed check returns nil, and KV.Prewrite
// then reports the error.
func (g *Group) Prewrite(p percolator.Prewrite) *Outcome {
	if g.kv.checkPrewrite(&p) != nil || !g.kv.mutationsFit(&p, p.Mutations) {
		return nil
	}
	c := g.kv.newPrewrite(p)
	return g.join(&c.command, latest(&p))
}

// Commit is like Prewrite for a commit.
func (g *Group) Commit(start, commit uint64, users [][]byte) *Outcome {
	c := new(command)
	e, err := g.kv.newCommit(start, commit, users, &c.Commit)
	if err != nil || !g.kv.keysFit(e.users) {
		return nil
	}
	c.keys, c.decide = e.piece(e.users)
	return g.join(c, commit)
}

func (g *Group) join(c *command, latest uint64) *Outcome {
	if len(c.keys) == 0 || !g.kv.times.plausible(latest) || !g.kv.tryLatch(c) {
		return nil
	}
	g.all = append(g.all, c)
	return &c.Outcome
}

// Execute serves the requests that have joined.
func (g *Group) Execute(ctx context.Context, ref region.Ref) {
	known, outcome := env.NewEvent(g.kv.env), error(nil)
	g.Submit(ctx, ref, func(err error) {
		outcome = err
		known.Wake()
	})

	if err := known.Wait(ctx); err != nil {
		g.Finish(&region.Undetermined{Region: ref.Region, Why: err.Error()})
	} else {
		g.Finish(outcome)
	}
}

// Submit is like Execute, but does not wait for the write. It calls done once, on any goroutine, when
// the outcome is known and the keys are released. done must not block. The caller must then call Finish.
func (g *Group) Submit(ctx context.Context, ref region.Ref, done func(error)) {
	if len(g.all) == 0 {
		done(nil)
		return
	}

	slices.SortFunc(g.all, func(a, b *command) int { return bytes.Compare(a.keys[0].Stored, b.keys[0].Stored) })
	change, writing := g.kv.decide(ctx, ref, g.all)
	if err := ctx.Err(); err != nil || len(writing) == 0 {
		writing.Release()
		writing.fail(err)
		done(nil)
		return
	}

	g.writing, change.Trace = writing, phase.From(ctx)
	g.kv.backend.Submit(ref, change, func(err error) {
		g.writing.Release()
		done(err)
	})
}

// Finish completes the outcomes of the requests with the error that done has received. A caller that
// stops waiting after Submit has returned passes region.Undetermined instead.
func (g *Group) Finish(err error) {
	g.writing.fail(err)
	for _, c := range g.all {
		if tooLarge(c.Err) {
			c.Err = ErrApart
		}
	}
}
