package apply

import (
	"encoding/binary"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/keys"
)

// Under a load that is spread over many regions, every second row of a batch would be an
// apply state. So the regions of a batch share one progress row if only their indexes have
// changed. The row says for each: the apply state at index M now stands for index N.
//
// The apply states catch up in a checkpoint, after which the rows are overwritten. A row
// has no effect once its M is outdated. The engine loses only its newest batches, so after
// any crash the states and the rows together give the exact index of the data, and no entry
// is applied twice.

const (
	progressVersion = 1

	// A checkpoint follows so many progress rows, or so many regions with outdated states.
	// That bounds the work of a checkpoint, and of the next start.
	progressRows = 256
	maxOutdated  = 1024
)

// progress is a round's record of its progress rows.
type progress struct {
	next     int        // the slot of the next row
	written  bool       // the engine may hold rows
	outdated []*Applier // in the rows since the last checkpoint
	row      []byte     // memory for the next row
}

// stageIndexes adds the applied index of every touched region to the batch.
func (r *Round) stageIndexes() error {
	sharing := 0
	for _, a := range r.touched {
		if !a.stateChanged {
			sharing++
		}
	}
	if r.MayShare != nil && !r.MayShare() {
		sharing = 0
	}
	p := &r.progress
	p.row = append(p.row[:0], progressVersion)
	for _, a := range r.touched {
		if a.stateChanged || sharing < 2 {
			if err := a.recordState(&r.batch); err != nil {
				return err
			}
			continue
		}
		for _, n := range [...]uint64{a.region.Id, a.recorded, a.index - a.recorded} {
			p.row = binary.AppendUvarint(p.row, n)
		}
		if !a.listed {
			a.listed, p.outdated = true, append(p.outdated, a)
		}
	}
	if sharing >= 2 {
		r.batch.Put(engine.Local, keys.ProgressKey(r.Worker, byte(p.next)), p.row)
		p.next, p.written = p.next+1, true
	}
	return nil
}

func (p *progress) full() bool { return p.next == progressRows || len(p.outdated) >= maxOutdated }

// Checkpoint writes the staged batch, and then every outdated apply state. The round holds
// no applier afterwards.
func (r *Round) Checkpoint() error {
	if err := r.Write(); err != nil {
		return err
	}
	p := &r.progress
	for i, a := range p.outdated {
		if a.listed = false; a.recorded != a.index {
			if err := a.recordState(&r.batch); err != nil {
				return err
			}
		}
		if n := r.batch.Len(); n > 0 && (i == len(p.outdated)-1 || n == r.maxOps || r.batch.Bytes()+stateBytes > r.maxBytes) {
			if _, err := r.flush(); err != nil {
				return err
			}
		}
	}
	p.next, p.outdated = 0, nil
	return nil
}

// Close writes a checkpoint and deletes the round's progress rows.
func (r *Round) Close() error {
	if err := r.Checkpoint(); err != nil || !r.progress.written {
		return err
	}
	_, err := r.engine.DeleteRange(engine.Local, keys.ProgressKey(r.Worker, 0), keys.ProgressKey(r.Worker+1, 0))
	return errors.Wrap(err, "delete progress rows")
}

// Progress is the content of an engine's progress rows.
type Progress map[recordedAt]uint64

// recordedAt names an apply state by its region and its index.
type recordedAt struct{ region, index uint64 }

// ReadProgress reads all progress rows.
func ReadProgress(view engine.Snapshot) (Progress, error) {
	p := Progress{}
	from, to := keys.Progress()
	it := view.Iterator(engine.Local, engine.IterOptions{Lower: from, Upper: to})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		row, err := it.Value()
		if err == nil {
			err = p.add(row)
		}
		if err != nil {
			return nil, errors.Wrapf(err, "read progress row %x", it.Key())
		}
	}
	return p, errors.Wrap(it.Err(), "read progress rows")
}

func (p Progress) add(row []byte) error {
	rest := reader{data: row}
	if rest.byte() != progressVersion {
		return &BadState{"the row's version is not known to this release"}
	}
	for len(rest.data) > 0 {
		at := recordedAt{region: rest.uvarint(), index: rest.uvarint()}
		index := at.index + rest.uvarint()
		if rest.bad || index <= at.index {
			return &BadState{"malformed row"}
		}
		p[at] = max(p[at], index)
	}
	return nil
}

// Advance moves a region's stored apply state to the index of its data, and reports whether
// the state was outdated.
func (p Progress) Advance(region uint64, s *State) bool {
	index, outdated := p[recordedAt{region, s.AppliedIndex}]
	if outdated {
		s.AppliedIndex = index
	}
	return outdated
}
