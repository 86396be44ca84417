//lint:file-ignore SA1019 clients of several generations name regions in several ways

package access

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// checkCall refuses a call that concerns keys on which the caller lacks a right.
func (p *Port) checkCall(who keyspace.Caller, method string, req any) error {
	x := p.Guard.Index()
	if x == nil || !p.Guard.Restricts(who) {
		return nil
	}
	switch req := req.(type) {
	case *pdpb.SplitRegionsRequest:
		return checkSplit(x, who, req.SplitKeys, false)
	case *pdpb.SplitAndScatterRegionsRequest:
		return checkSplit(x, who, req.SplitKeys, true)
	case *pdpb.ScatterRegionRequest:
		return p.checkScatter(x, who, append([]uint64{req.RegionId, req.Region.GetId()}, req.RegionsId...))
	case *pdpb.GetClusterConfigRequest:
		if method == schedulerpb.Scheduler_ReportBackup_FullMethodName {
			// The result of a check can replace that of any job, so it needs the right to all keys.
			args := extpb.GetClusterConfigRequest(req)
			return checkBackup(x, who, args.BackupPartial() && !args.HasBackupCheck())
		}
	}
	return nil
}

// allows reports whether a restricted caller has a right on a place. The unused parts of the ranges
// of API V2 belong to no user.
func allows(x *keyspace.Index, who keyspace.Caller, place keyspace.Place, wanted keyspace.Right) bool {
	return (place.Keyspace != nil || place.Mode == 0) && x.Allows(who, place.Keyspace, wanted)
}

// checkSplit also admits the end of the caller's keyspace, where a split changes nothing, unless the
// region that begins there is scattered.
func checkSplit(x *keyspace.Index, who keyspace.Caller, bounds [][]byte, scatter bool) error {
	for _, bound := range bounds {
		if place, _ := x.OfRegion(bound, nil); !allows(x, who, place, keyspace.Write) && (scatter || !x.IsBound(bound)) {
			return keyspace.Denied.Errorf("user %q may split regions only at keys that it may write", who.User)
		}
	}
	return nil
}

func (p *Port) checkScatter(x *keyspace.Index, who keyspace.Caller, ids []uint64) error {
	c := p.Cluster()
	if c == nil { // the leader checks the call
		return nil
	}
	for _, id := range ids {
		if r := c.Region(id); r != nil {
			if place, within := x.OfRegion(r.Meta.StartKey, r.Meta.EndKey); !within || !allows(x, who, place, keyspace.Write) {
				return keyspace.Denied.Errorf("user %q may not write region %d, and so may not scatter it", who.User, id)
			}
		}
	}
	return nil
}

// checkBackup refuses the report of a backup that the caller cannot have made. It would hide that
// the real backups have stopped.
func checkBackup(x *keyspace.Index, who keyspace.Caller, partial bool) error {
	all := x.Allows(who, nil, keyspace.Read)
	some := all
	for i := range x.Keyspaces {
		if k := &x.Keyspaces[i]; k.State == keyspace.Enabled || k.State == keyspace.Disabled {
			reads := x.Allows(who, k, keyspace.Read)
			all, some = all && reads, some || reads
		}
	}
	if all || partial && some || x.MayBackUp(who) {
		return nil
	}
	return keyspace.Denied.Errorf("user %q may not read the keys of the backup that it reports", who.User)
}

// HideKeys removes the keys that the caller may not read from the state of garbage collection.
func (p *Port) HideKeys(ctx context.Context, state *admin.GC) {
	who, x := caller.From(ctx), p.Guard.Index()
	hide := func(key *admin.TxnKey) {
		if p.Guard.Restricts(who) && (x == nil || !allows(x, who, x.OfKey(*key), keyspace.Read)) {
			*key = nil
		}
	}
	hide(&state.HeldKey)
	for i := range state.Stuck {
		hide(&state.Stuck[i].Key)
	}
}
