package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/internal/textsum"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// A disk may come back as an older copy of itself: a machine is restored from a snapshot, or
// a backup takes the place of the directory. Then votes and acknowledgements are missing
// that other stores count on. The store finds out by the position of its Raft log:
//
//  1. Every heartbeat says how many groups of the log are durable. The scheduler keeps the
//     highest number.
//  2. A store that starts compares. If its log ends before that, all its replicas are
//     quarantined, durably (recovery.OldCopy).
//  3. From then on it counts on from the scheduler's number, so that later replicas are
//     trusted and an even older copy is still known.
//
// Without a number from the scheduler the disk counts as healthy. A store that started without
// the scheduler and gets a higher number later persists it and stops; its next start does step
// 2.

// position relates the store's position to the count of its log.
type position struct {
	offset uint64 // added to the log's count; not 0 if the disk has ever been an older copy
	missed uint64 // a higher position that the store learned after it began to serve; 0: none
}

const positionText = "flotilla position, format 1\noffset %d\nmissed %d\n"

func (d *dataDir) notePosition(p position) error {
	return d.Write(positionFile, textsum.Append(fmt.Appendf(nil, positionText, p.offset, p.missed)))
}

func (d *dataDir) position() (p position, err error) {
	text, found, err := d.Read(positionFile)
	if !found {
		return p, err
	}
	body, intact := textsum.Cut(text)
	if _, err := fmt.Sscanf(string(body), positionText, &p.offset, &p.missed); err != nil || !intact {
		return p, d.Damagedf("%s cannot be read; without that file the disk counts as healthy", positionFile)
	}
	return p, nil
}

// reached returns the durable position of this store.
func (n *Node) reached() uint64 { return n.offset + n.raftLog.Sequence() }

// reportedPosition returns the position for a heartbeat. It is 0, meaning unknown, until the store is
// registered: otherwise compareLate would see a number of this run.
func (n *Node) reportedPosition() uint64 {
	if !n.registered.Load() {
		return 0
	}
	return n.reached()
}

// compareDisk returns nil unless the disk is an older copy. It runs before any replica does.
// asked is true if the scheduler has answered.
func (n *Node) compareDisk(ctx context.Context, asked bool) (old *recovery.OldCopy, err error) {
	p, err := n.dir.position()
	if err != nil {
		return nil, err
	}
	n.offset = p.offset
	n.began = n.reached()
	had := p.missed
	if asked {
		heard, err := n.schedulerPosition(ctx)
		if err != nil {
			return nil, err
		}
		had = max(had, heard)
	}
	if had <= n.began && p.missed == 0 {
		return nil, nil
	}
	return &recovery.OldCopy{Has: n.began, Had: had}, nil
}

// advancePosition continues from the position that an older copy should have had. REQUIRES: its
// replicas are quarantined.
func (n *Node) advancePosition(old *recovery.OldCopy) error {
	if old == nil {
		return nil
	}
	n.offset += max(old.Had, n.reached()+1) - n.reached()
	n.began = n.reached()
	return n.dir.notePosition(position{offset: n.offset})
}

// compareLate is compareDisk for a store that began to serve without the scheduler. It returns
// an *OldDisk if the store's entry in stores has a higher position.
func (n *Node) compareLate(stores []*metapb.Store) error {
	own := slices.IndexFunc(stores, func(s *metapb.Store) bool { return s.Id == n.ident.store })
	if own < 0 || n.registered.Load() {
		return nil
	}
	had := extpb.Store(stores[own]).Position()
	if had <= n.began {
		return nil
	}
	if err := n.dir.notePosition(position{offset: n.offset, missed: had}); err != nil {
		return err
	}
	return &OldDisk{Dir: n.dir.Path(), Store: n.ident.store, OldCopy: recovery.OldCopy{Has: n.began, Had: had}}
}

// schedulerPosition returns the highest position that the scheduler has for this store, 0 if none.
func (n *Node) schedulerPosition(ctx context.Context) (uint64, error) {
	s, err := n.scheduler.GetStore(ctx, n.ident.store)
	switch {
	case errors.As(err, new(*client.Unavailable)), ctx.Err() != nil:
		return 0, errors.WithMessage(err, "get this store's Raft log position from the scheduler")
	case err != nil: // a new store, or an error that registration reports
		return 0, nil
	}
	return extpb.Store(s).Position(), nil
}

// OldDisk ends a store that has served from an older copy of its disk, because it could not
// ask the scheduler. The next start goes on without those replicas.
type OldDisk struct {
	Dir   string
	Store uint64
	recovery.OldCopy
}

func (e *OldDisk) Error() string {
	return fmt.Sprintf("data directory %s: store %d: %v; start the store again: it will not use these replicas", e.Dir, e.Store, &e.OldCopy)
}
