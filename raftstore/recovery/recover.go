package recovery

import (
	"log/slog"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/snap"
)

// Disk is the storage of one store.
type Disk struct {
	StoreID   uint64
	Engine    engine.Engine
	Log       *logstore.Store
	Snapshots *snap.Manager // may be nil
	OldCopy   *OldCopy      // if not nil, Recover quarantines every replica

	WriteLog func(...*logstore.Group) error // writes to Log and syncs
	OnBatch  func(*engine.Batch)            // traces the initial states of regions; may be nil
	Logger   *slog.Logger
}

// Replica is the stored state from which a peer starts.
type Replica struct {
	Region  *metapb.Region
	Applied *apply.State
	Merging *raft_serverpb.MergeState // not nil if the region is the source of a merge
	Left    *metapb.Peer              // this store's peer, if Region no longer lists it
	Broken  string                    // why the replica can apply nothing; empty if it can
}

// Recover completes interrupted removals, splits and snapshot installs, and calls start for
// every replica. It calls retire for the log of every destroyed replica: the caller deletes that
// log once the engine's sequence is durable. After any error the store must not run.
// REQUIRES: no loop of the store runs yet.
func (d *Disk) Recover(start func(Replica) error, retire func(region, sequence uint64)) error {
	in, errs := d.takeInventory()
	if len(errs) > 0 {
		return errs[0]
	}
	if err := d.checkpoint(in); err != nil {
		return err
	}
	if err := d.finishDestroys(in.tombstones, retire); err != nil {
		return err
	}
	if err := d.beginLogs(in.unlogged); err != nil {
		return err
	}
	if d.OldCopy != nil {
		if err := d.quarantineAll(d.OldCopy); err != nil {
			return err
		}
	}
	for _, r := range append(in.logged, in.unlogged...) {
		if r.rewrite {
			if err := d.writeInitialState(r.region); err != nil {
				return err
			}
		}
		broken, err := d.resumeInstall(&r)
		if err != nil {
			return err
		}
		if err := start(Replica{Region: r.region, Applied: r.applied, Merging: r.merging, Left: r.left, Broken: broken}); err != nil {
			return err
		}
		d.Logger.Info("region recovered", "region", r.region.Id, "index", r.applied.AppliedIndex)
	}
	return nil
}

// beginLogs begins the logs of regions that have none.
func (d *Disk) beginLogs(unlogged []recovered) error {
	g := &logstore.Group{}
	for _, r := range unlogged {
		BeginLog(d.Log, r.region, g)
	}
	if g.Empty() {
		return nil
	}
	return d.WriteLog(g)
}
