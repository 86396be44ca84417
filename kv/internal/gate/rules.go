package gate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// ErrEmpty means that the command is not served, and gets the response of an empty region.
var ErrEmpty = errors.New("the region is empty for this caller")

// errUnreserved refuses API V2 in a cluster that does not have it.
var errUnreserved = keyspace.NotFound.Errorf("this cluster has no keyspaces of API V2: run flotilla keyspace create, or use API V1")

// soon is the error of a request that can be served in a moment. It travels as StaleCommand, which
// every client repeats: client-rust gives up after ServerIsBusy.
type soon string

func (e soon) Error() string { return string(e) }
func (soon) Unwrap() error   { return new(region.StaleCommand) }

const (
	errCrossing  soon = "the region crosses the bound of a keyspace, and waits for the scheduler to split it"
	errReserving soon = "the first keyspace is being created"
)

// Decide returns nil if a request for a region may be served. It then also returns the keyspace
// whose quota of requests or whose margin applies, if there is one.
func Decide(x *keyspace.Index, who keyspace.Caller, r Request, in *metapb.Region) (limited *keyspace.Keyspace, _ error) {
	p, within := x.OfRegion(in.StartKey, in.EndKey)
	switch {
	case r.V2 && x.Reservation != keyspace.Reserved:
		return nil, unlessBehind(x, who, r, errUnreserved)
	case !within && (r.V2 || !unrestricted(x, who, r)):
		return nil, errCrossing
	}
	if err := decideIn(x, who, r, p); err != nil {
		return nil, unlessBehind(x, who, r, unlessUnknown(x, r, p, in, err))
	}
	// A delayed commit would only keep its locks longer.
	if k := p.Keyspace; k != nil && (k.Quota.Requests > 0 || needsMargin(k, r)) && r.Op != Finish && r.Op != Resolve && !unrestricted(x, who, r) {
		return k, nil
	}
	return nil, nil
}

// unrestricted reports whether a request is exempt from states and quotas.
func unrestricted(x *keyspace.Index, who keyspace.Caller, r Request) bool {
	switch role := x.Standby.Role; {
	case role != keyspace.Serving && who.Via != "": // a gateway uses the exemption for a full etcd keyspace
		return false
	case role == keyspace.Demoted && (r.Op == Put || r.Op == Change): // a restore or an undo may be running
		return false
	}
	return r.All && (mayDoAll(x, who) || backsUp(x, who, r))
}

func mayDoAll(x *keyspace.Index, who keyspace.Caller) bool {
	return (who.Privileged || !x.Access.Enabled) && !x.Revokes(who)
}

func decideIn(x *keyspace.Index, who keyspace.Caller, r Request, p keyspace.Place) error {
	switch {
	case r.Op == 0:
		return keyspace.Denied.Errorf("no rule allows this command")
	case x.Revokes(who):
		return x.CheckCertificates(who)
	}
	if err := checkDropped(x, r, p); err != nil {
		return err
	}
	if err := checkVersion(x, r, p); err != nil {
		return err
	}
	if unrestricted(x, who, r) {
		return cmp.Or(checkKind(r, p), checkEtcdProgram(x, r, p))
	}
	err := cmp.Or(checkKeyspace(x, who, r, p), checkKind(r, p))
	switch {
	case err != nil && r.Op == ScanLocks && !r.All:
		return ErrEmpty // stores delete versions only as far as the scheduler has ended all locks
	case err != nil && r.Op == Resolve && !r.neutral && x.MayBackUp(who):
		return keyspace.Denied.Errorf("user %q may only back up these keys, and %s: "+
			"use the flotilla program of the cluster's release", who.User, keyspace.MustDelegate)
	case err != nil:
		return err
	}
	return cmp.Or(checkEtcd(who, r, p), checkEtcdProgram(x, r, p), checkTransaction(x, who, r, p))
}

// checkVersion keeps the keys of API V1 and V2 apart, and the two modes of V2.
func checkVersion(x *keyspace.Index, r Request, p keyspace.Place) error {
	switch {
	case r.V2 && (p.Mode == 0 || r.Mode != 0 && r.Mode != p.Mode):
		return keyspace.WrongKeyspace.Errorf("a key of API V2 begins with r for raw commands or x for transactions, and the id of its keyspace")
	case r.V2, p.Mode == 0:
		return nil
	case r.Op == Put || r.Op == Change:
		if r.All && x.Reservation == keyspace.Reserved && (r.Mode == 0 || r.Mode == p.Mode) {
			return nil
		}
	case r.All, x.Reservation == keyspace.Closed:
		return nil
	case r.Op == Read || r.Op == ScanLocks || r.Op == DeleteRange:
		return ErrEmpty
	}
	return errReserved
}

var errReserved = keyspace.WrongKeyspace.Errorf(`keys that begin with r\x00 or x\x00 are reserved for API V2: use other keys, or a keyspace`)

// checkKind keeps requests out of the unused half of a keyspace that has a kind. A job that covers
// the whole cluster, such as a backup, may pass through that half, but cannot put keys there.
func checkKind(r Request, p keyspace.Place) error {
	if p.Keyspace == nil || r.All && r.Op != Put {
		return nil
	}
	return p.Keyspace.CheckMode(p.Mode)
}

// checkKeyspace checks the caller's right, and the keyspace's state and size.
func checkKeyspace(x *keyspace.Index, who keyspace.Caller, r Request, p keyspace.Place) error {
	k, right := p.Keyspace, keyspace.Write
	if r.Op == Read || r.Op == ScanLocks || r.Op == Resolve {
		right = keyspace.Read
	}
	switch {
	case k == nil && p.Mode != 0 && x.Reservation == keyspace.Reserved:
		if !r.V2 && (r.Op == Read || r.Op == ScanLocks) {
			return ErrEmpty
		}
		return errVacant
	case x.Standby.Role != keyspace.Serving && r.Op != Finish && r.Op != Resolve:
		return x.CheckServing()
	case !x.Allows(who, k, right) && !backsUp(x, who, r):
		advice := "ask an administrator to run flotilla access grant"
		if k == nil {
			advice = "name a keyspace in the request, or " + advice
		}
		return keyspace.Denied.Errorf("user %q may not %s %s: %s", who.User, right, nameOf(k), advice)
	case k == nil:
		return nil
	case k.State == keyspace.Archived:
		return archived(k)
	case k.State == keyspace.Disabled && r.Op != Finish && r.Op != Resolve:
		return keyspace.NotEnabled.Errorf("%s is disabled: ask an administrator to run flotilla keyspace enable", nameOf(k))
	case k.Full && r.Op == Put:
		return checkFull(k, r)
	}
	return nil
}

var errVacant = keyspace.NotFound.Errorf("this store knows no keyspace with the key's id: see flotilla keyspace list, and connect again")

func nameOf(k *keyspace.Keyspace) string {
	if k == nil {
		return "the keys outside all keyspaces"
	}
	return fmt.Sprintf("keyspace %q", k.Name)
}

// checkTransaction checks the keys that a lock names. Every reader of the lock sees them, and must
// be able to ask them for the transaction's outcome.
func checkTransaction(x *keyspace.Index, who keyspace.Caller, r Request, p keyspace.Place) error {
	var other keyspace.Place
	foreign := func(key []byte) bool {
		other = x.OfKey(key)
		served := other.Mode == 0 && (other.Keyspace == nil || other.Keyspace.State == keyspace.Enabled)
		return other != p && (p.Mode != 0 || !served || !mayDoAll(x, who))
	}
	switch {
	case (len(r.Primary) == 0 || !foreign(r.Primary)) && !slices.ContainsFunc(r.Secondaries, foreign):
		return nil
	case p.Mode == 0 && other.Mode != 0:
		return errReserved
	}
	return keyspace.WrongKeyspace.Errorf("the transaction writes to both %s and %s: use one transaction for each", nameOf(p.Keyspace), nameOf(other.Keyspace))
}

// decideRange is Decide for a request that names no region.
func decideRange(x *keyspace.Index, who keyspace.Caller, r Request, keys keyspace.Range) error {
	if r.V2 && x.Reservation != keyspace.Reserved {
		return unlessBehind(x, who, r, errUnreserved)
	}
	if keys.Contains(keys.Start) && r.V2 {
		if k := x.OfKey(keys.Start).Keyspace; k != nil && k.V2() && keys.Contains(keyspace.Txn.Range(k.ID).End) {
			return keyspace.WrongKeyspace.Errorf("the range does not end in %s", nameOf(k))
		}
	}
	for _, p := range x.Parts(keys) {
		if err := decideIn(x, who, r, p); err != nil && err != ErrEmpty {
			return unlessBehind(x, who, r, err)
		}
	}
	return nil
}
