package raft

import "github.com/pingcap/kvproto/pkg/eraftpb"

// unstable is the tail of the log that is not known to be durable: a snapshot to install,
// entries after it, and the writes that are in progress.
//
// A write is one Ready. Writes happen in the order of their numbers, so write n being
// durable means that all up to n are. It does NOT mean that the entries of write n are
// the durable log: an entry may have been replaced, and even replaced by an equal one,
// while its write was in progress.
//
//	Ready 1 writes 6..10 of term 2    another leader, Ready 2 writes 6..8 of term 3
//	                                  a third leader, Ready 3 writes 6..10 of term 2 again
//
// When Ready 1 is durable the log on disk holds 6..10 of term 2, exactly as the log in
// memory does, and yet write 2 is about to destroy them. So replacing an entry cuts every
// write in progress down to the entries that remain, and only Ready 3 makes 6..10
// durable. (This is the append/ack ABA case; comparing terms does not see it.)
//
// INVARIANT: entries[i].Index == offset+i; everything below offset is durable,
// unless there is a snapshot, and then nothing is.
// INVARIANT: writes are in ascending order of number; write.last <= lastIndex.
type unstable struct {
	snapshot     *eraftpb.Snapshot
	snapshotSent bool // handed out in a Ready

	entries []*eraftpb.Entry
	offset  uint64
	sent    uint64 // the last index handed out in a Ready, or offset-1

	writes []write

	// What the steady state would otherwise ask the storage for: the term of the entry before
	// offset, or 0, and the entries that became durable last, which end there, or nil.
	durableTerm uint64
	recent      []*eraftpb.Entry
}

// write is a Ready that was handed out and is not durable yet.
type write struct {
	number   uint64
	last     uint64 // the log up to here is durable once the write is
	snapshot *eraftpb.Snapshot
}

func (u *unstable) lastIndex() uint64 { return u.offset + uint64(len(u.entries)) - 1 }

// durable returns the last index known to be durable and not about to be replaced.
func (u *unstable) durable() uint64 {
	if u.snapshot != nil {
		return 0
	}
	return u.offset - 1
}

// append adds entries that follow the log without a gap or replace its tail.
func (u *unstable) append(entries []*eraftpb.Entry) {
	first := entries[0].Index
	if first > u.lastIndex() && len(u.entries) > 0 {
		u.entries = append(u.entries, entries...)
		return
	}
	u.cutWrites(first - 1)
	if first < u.offset {
		u.durableTerm, u.recent = 0, nil
	}
	if first <= u.offset {
		// The capacity is cut: the array belongs to the message.
		u.offset, u.entries = first, entries[:len(entries):len(entries)]
	} else {
		// The capacity is cut, because the old tail may be on its way to a disk
		// or a follower and must not be written over.
		keep := first - u.offset
		u.entries = append(u.entries[:keep:keep], entries...)
	}
	u.sent = min(u.sent, first-1)
}

// appendOne is append for a leader's own entry, which always follows the log.
func (u *unstable) appendOne(e *eraftpb.Entry) { u.entries = append(u.entries, e) }

// restore replaces everything with a snapshot.
func (u *unstable) restore(s *eraftpb.Snapshot) {
	u.cutWrites(0)
	u.snapshot, u.snapshotSent = s, false
	u.entries, u.durableTerm, u.recent = nil, 0, nil
	u.offset = s.GetMetadata().GetIndex() + 1
	u.sent = u.offset - 1
}

func (u *unstable) cutWrites(last uint64) {
	for i := range u.writes {
		u.writes[i].last = min(u.writes[i].last, last)
	}
}

// unsent returns the snapshot and entries that no Ready has carried yet.
func (u *unstable) unsent() (*eraftpb.Snapshot, []*eraftpb.Entry) {
	var s *eraftpb.Snapshot
	if !u.snapshotSent {
		s = u.snapshot
	}
	from := u.sent + 1 - u.offset
	return s, u.entries[from:len(u.entries):len(u.entries)]
}

func (u *unstable) hasUnsent() bool {
	return u.sent < u.lastIndex() || (u.snapshot != nil && !u.snapshotSent)
}

// handOut records that Ready number carries everything unsent.
func (u *unstable) handOut(number uint64) {
	w := write{number: number, last: u.lastIndex()}
	if u.snapshot != nil && !u.snapshotSent {
		w.snapshot, u.snapshotSent = u.snapshot, true
	}
	u.sent = w.last
	u.writes = append(u.writes, w)
}

// persisted records that all Readys up to number are durable.
func (u *unstable) persisted(number uint64) {
	done := 0
	for done < len(u.writes) && u.writes[done].number <= number {
		w := u.writes[done]
		if w.snapshot != nil && w.snapshot == u.snapshot {
			u.snapshot = nil
		}
		if u.snapshot == nil {
			u.drop(w.last)
		}
		done++
	}
	if done > 0 {
		u.writes = append(u.writes[:0], u.writes[done:]...)
	}
}

// drop forgets the entries up to last, which are durable.
func (u *unstable) drop(last uint64) {
	if last < u.offset {
		return
	}
	n := last + 1 - u.offset
	u.offset, u.durableTerm, u.recent = last+1, u.entries[n-1].Term, u.entries[:n:n]
	switch rest := u.entries[n:]; {
	case len(rest) == 0:
		u.entries = nil
	case 2*len(rest) < cap(u.entries):
		// A long array must not live on for the sake of a short tail.
		u.entries = append(make([]*eraftpb.Entry, 0, len(rest)), rest...)
	default:
		u.entries = rest
	}
}
