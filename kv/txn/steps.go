package txn

import (
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// Steps decide how a request changes one latched key. A nil field selects the step of package
// percolator, which documents each of them. The course runs a student's steps in their place.
type Steps struct {
	// Prewrite, if set, makes every transaction commit in two phases.
	Prewrite func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, p *percolator.Prewrite, m *percolator.Mutation) error
	Commit   func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, start, commit uint64) (uint64, error)
	Rollback func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, start uint64) error
	Resolve  func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, start, commit uint64) error
	Status   func(c *percolator.CheckStatus, r *mvcc.Reader, w *mvcc.Writes, k percolator.Key) (percolator.Status, error)
}

func (s Steps) withDefaults() Steps {
	if s.Commit == nil {
		s.Commit = percolator.Commit
	}
	if s.Rollback == nil {
		s.Rollback = percolator.Rollback
	}
	if s.Resolve == nil {
		s.Resolve = percolator.Resolve
	}
	if s.Status == nil {
		s.Status = (*percolator.CheckStatus).Key
	}
	return s
}

// keyByKey decides a prewrite with Steps.Prewrite.
func (c *prewrite) keyByKey(d *draft) error {
	for i, k := range c.keys {
		if err := c.kv.steps.Prewrite(d.reader, &d.writes, k, &c.request, &c.request.Mutations[i]); err != nil {
			return err
		}
	}
	return nil
}
