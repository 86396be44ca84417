package groups

import (
	"encoding/binary"
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raftstore/logstore"
)

// Every log begins empty behind these.
const (
	initialIndex = 5
	initialTerm  = 5
)

// shadow is what a log should be: the terms of its entries.
type shadow struct {
	base, baseTerm uint64 // the last index that was cut
	terms          []uint64
}

func (s *shadow) last() uint64 { return s.base + uint64(len(s.terms)) }

// term of the entry at index; false if the log does not show it.
func (s *shadow) term(index uint64) (uint64, bool) {
	switch {
	case index == s.base:
		return s.baseTerm, true
	case index < s.base || index > s.last():
		return 0, false
	}
	return s.terms[index-s.base-1], true
}

// has reports whether the log holds that entry, or has held it and cut it off.
func (s *shadow) has(index, term uint64) bool {
	if index < s.base {
		return true
	}
	t, ok := s.term(index)
	return ok && t == term
}

func (s *shadow) append(entries []*eraftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	s.terms = s.terms[:entries[0].Index-s.base-1]
	for _, e := range entries {
		s.terms = append(s.terms, e.Term)
	}
}

func (s *shadow) begin(index, term uint64) { *s = shadow{base: index, baseTerm: term} }

func (s *shadow) compact(index, term uint64) {
	if index <= s.base {
		return
	}
	s.terms = append([]uint64(nil), s.terms[index-s.base:]...)
	s.base, s.baseTerm = index, term
}

func (s *shadow) clone() shadow {
	c := *s
	c.terms = append([]uint64(nil), s.terms...)
	return c
}

// platter is what a machine's disk has promised to keep of a group.
type platter struct {
	begun, destroyed bool // the region has been written, and has ended
	hard             eraftpb.HardState
	log              shadow
	image            *image // of the applied state, which becomes durable when it pleases

	installed uint64 // index of a snapshot that lies beside the log

	// uncertain are changes that were under way when the machine died: as one,
	// they are on the disk or they are not.
	uncertain []change
}

// knows is the index up to which a member will know after a power cut what was
// committed.
func (p *platter) knows() uint64 { return max(p.image.index, p.installed, p.hard.Commit) }

// change is what one Ready, or one cut of the log, wants of the disk.
type change struct {
	replica  *replica
	number   uint64 // of the Ready; 0: none
	begin    bool   // a new region, behind index and term
	destroy  bool   // an end of it
	hard     *eraftpb.HardState
	snapshot *eraftpb.Snapshot
	entries  []*eraftpb.Entry
	compact  bool // the log may go up to index, of term
	index    uint64
	term     uint64
}

// addTo asks the log for the change.
func (c *change) addTo(g *logstore.Group, region uint64) {
	switch {
	case c.destroy:
		g.Destroy(region)
	case c.begin:
		g.Begin(region, c.index, c.term)
		g.SetState(region, memberMark, binary.BigEndian.AppendUint64(nil, c.replica.id))
	case c.snapshot != nil:
		meta := c.snapshot.Metadata
		g.Begin(region, meta.Index, meta.Term)
		g.SetState(region, imageMark, c.snapshot.Data)
	}
	if c.hard != nil {
		g.SetHardState(region, c.hard)
	}
	if len(c.entries) > 0 {
		g.Append(region, c.entries)
	}
	if c.compact {
		g.Compact(region, c.index, c.term)
	}
}

// Marks of the log store. imageMark keeps an installed snapshot, in one write with
// the log that begins behind it; memberMark says whose log it is.
const (
	imageMark  = 1
	memberMark = 2
)

func (p *platter) apply(c *change) {
	switch {
	case c.destroy:
		*p = platter{image: p.image, destroyed: true}
		return
	case c.begin:
		p.begun = true
		p.log.begin(c.index, c.term)
	case c.snapshot != nil:
		p.installed = c.snapshot.Metadata.Index
		p.log.begin(c.snapshot.Metadata.Index, c.snapshot.Metadata.Term)
	}
	if c.hard != nil {
		p.hard = *c.hard
	}
	p.log.append(c.entries)
	if c.compact {
		p.log.compact(c.index, c.term)
	}
}

// found holds what a started machine finds against what was promised: with all
// that was under way, or with nothing of it.
func (p *platter) found(r *logstore.Region) error {
	without := p.differs(r)
	if without == nil {
		p.uncertain = nil
		return nil
	}
	with := *p
	with.log, with.uncertain = p.log.clone(), nil
	for i := range p.uncertain {
		with.apply(&p.uncertain[i])
	}
	if len(p.uncertain) > 0 && with.differs(r) == nil {
		*p = with
		return nil
	}
	return without
}

func (p *platter) differs(r *logstore.Region) error {
	if r == nil {
		if p.begun {
			return fmt.Errorf("the region is gone")
		}
		return nil
	}
	if !p.begun {
		return fmt.Errorf("there is a region")
	}
	if h := r.HardState(); h.Term != p.hard.Term || h.Vote != p.hard.Vote {
		return fmt.Errorf("term %d vote %d, the disk should have kept term %d vote %d", h.Term, h.Vote, p.hard.Term, p.hard.Vote)
	}
	if r.TruncatedIndex() != p.log.base || r.LastIndex() != p.log.last() {
		return fmt.Errorf("a log of (%d, %d], the disk should have kept (%d, %d]",
			r.TruncatedIndex(), r.LastIndex(), p.log.base, p.log.last())
	}
	for index := p.log.base; index <= p.log.last(); index++ {
		want, _ := p.log.term(index)
		if got, err := r.Term(index); err != nil || got != want {
			return fmt.Errorf("entry %d of term %d (%v), the disk should have kept term %d", index, got, err, want)
		}
	}
	return nil
}
