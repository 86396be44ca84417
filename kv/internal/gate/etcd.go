package gate

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// One foreign row can make an etcd keyspace unreadable, so only stores and gateways write to it while
// it is served. Any user with the right to write may also run an import or a restore, and the
// requests of those have no mark of their own. They pass in two ways:
//
//   - Their first and last transactions replace the keyspace's history, which their rows show.
//   - Between these, gateways do not serve the keyspace, which the row of its history shows.
//
// The entry that upgrades a keyspace passes in the first way.
//
// This prevents accidents. A user who imitates an import can still damage the keyspace, but could
// also delete all of its keys through a gateway.

// historyTimeout limits the reading of the row of a history.
const historyTimeout = 5 * time.Second

var errOnlyForEtcd = keyspace.Denied.Errorf("the keyspace is for etcd's API, and a direct write would damage it: " +
	"use an etcd client with the keyspace's endpoint on a gateway")

// checkEtcd rejects a direct write to an etcd keyspace. Without certificates, a store cannot
// tell gateways from other clients.
func checkEtcd(who keyspace.Caller, r Request, p keyspace.Place) error {
	writes := r.Mode == keyspace.Txn && (r.Op == Put || r.Op == Change || r.Op == DeleteRange)
	direct := who.Serial != "" && who.Via == ""
	if writes && direct && !r.loadsEtcd && p.Keyspace != nil && p.Keyspace.Etcd() {
		return errOnlyForEtcd
	}
	return nil
}

var errOlderEtcdProgram = keyspace.Denied.Errorf("the keyspace is for etcd's API, and this program cannot read its compressed values: " +
	"use an etcd client, or the flotilla program of the cluster's release")

// checkEtcdProgram rejects a program that would take compressed rows for damage. A rebuild or a restore
// of 0.6.0 deletes such rows, and its backups lack the mark at which a restore of 0.6.0 stops.
func checkEtcdProgram(x *keyspace.Index, r Request, p keyspace.Place) error {
	usesRows := r.Mode == keyspace.Txn && (r.Op == Read || r.Op == Put || r.Op == Change)
	if usesRows && x.CompressedEtcd && !r.ReadsCompressedEtcd && p.Keyspace != nil && p.Keyspace.Etcd() {
		return errOlderEtcdProgram
	}
	return nil
}

// decideEtcdLoad decides again on a request that checkEtcd has rejected, because it may belong to
// an import or a restore.
func (a *admission) decideEtcdLoad(ctx context.Context, x *keyspace.Index, in *metapb.Region) (*keyspace.Keyspace, error) {
	prewrite, is := a.message.(*kvrpcpb.PrewriteRequest)
	if !is {
		return nil, errOnlyForEtcd
	}

	p, _ := x.OfRegion(in.StartKey, in.EndKey)
	if !replacesHistory(prewrite, p.Keyspace.ID, a.request.All) {
		if err := a.checkNotServed(ctx, p.Keyspace); err != nil {
			return nil, err
		}
	}

	r := a.request
	r.loadsEtcd = true
	return Decide(x, a.who, r, in)
}

// checkNotServed keeps no result, because the keyspace is served as soon as its load has ended.
func (a *admission) checkNotServed(ctx context.Context, k *keyspace.Keyspace) error {
	if !a.sit(ctx, k.ID) {
		return &region.Busy{Reason: "many other writes to " + nameOf(k) + " are waiting"}
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()

	switch versions, err := a.o.Versions(ctx, append(keyspace.Txn.Prefix(k.ID), etcdrow.History)); {
	case err != nil:
		return &region.Busy{Reason: "the store cannot find out whether gateways serve " + nameOf(k) + ": see flotilla status"}
	case isServed(versions):
		return errOnlyForEtcd
	}
	return nil
}
