package members

import (
	"bytes"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// checkTerms requires a valid term to hold the leader key.
func (g *Group) checkTerms() {
	for _, t := range g.terms {
		if t.Valid() && !g.database.holds(t.leadership.Guard()) {
			t.fail("its term is valid, and the leader key is no longer its own")
		}
	}
}

// checkModel compares the model with its state at the last check.
func (t *Term) checkModel() {
	now := t.Cluster.Scan(nil, nil, 0)
	for i, r := range now {
		if i > 0 && overlap(now[i-1], r) {
			t.fail("the model has both %v and %v", now[i-1].Meta, r.Meta)
		}
		if slices.Contains(t.shown, r) {
			continue
		}
		for _, old := range t.shown {
			if older(r, old) {
				t.fail("the model went back from %v in term %d to %v in term %d", old.Meta, old.Term, r.Meta, r.Term)
			}
		}
	}
	t.shown = now
}

// older reports whether a is an earlier state of b, or of some of b's keys.
func older(a, b *cluster.Region) bool {
	x, y := a.Meta.RegionEpoch, b.Meta.RegionEpoch
	if a.ID() == b.ID() {
		return x.Version < y.Version || x.ConfVer < y.ConfVer || a.Term < b.Term
	}
	return overlap(a, b) && x.Version <= y.Version
}

func overlap(a, b *cluster.Region) bool {
	return (len(a.Meta.EndKey) == 0 || bytes.Compare(b.Meta.StartKey, a.Meta.EndKey) < 0) &&
		(len(b.Meta.EndKey) == 0 || bytes.Compare(a.Meta.StartKey, b.Meta.EndKey) < 0)
}
