package role

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
)

// World is what a decision needs besides the catalog and the request.
type World struct {
	Now     uint64 // a new timestamp
	Cluster uint64 // the cluster's id

	// Numbered is set if every server has feature.Pair. Otherwise a promotion takes no number.
	Numbered bool

	// FollowerAlive is set unless the present follower has been silent for standby.TakeoverAfter.
	FollowerAlive bool

	// Recovered is the time of the last recovery in which the cluster may have lost writes, or 0.
	Recovered uint64

	SilentStores []uint64

	// Mirror revokes neither the caller nor a server.
	Caller   keyspace.Caller
	IsServer func(user string) bool
}

var (
	errServing    = notMet("the cluster is serving applications, and is no standby")
	errNoPosition = notMet("the standby has not loaded a backup yet: see flotilla status")
	errOpenStep   = notMet("the standby has only a part of a layer, so its transactions may be torn")
	errOutOfOrder = notMet("the request does not fit the standby's position")

	errRecovered = notMet("the standby may have lost keys in a recovery: run flotilla standby reload")
)

func notMet(format string, args ...any) error {
	return errcode.New(errcode.FailedPrecondition, fmt.Sprintf(format, args...))
}

// Apply changes a catalog as a request says. After an error, c is not valid.
func Apply(c *keyspace.Catalog, req standby.Request, w World) error {
	s := &c.Standby
	switch req.Action {
	case standby.Demote:
		return demote(s, w)
	case standby.Finalize:
		return finalize(s, req, w)
	case standby.Resume:
		return resume(s, req, w)
	case standby.Yield:
		yield(s, req, w)
		return nil
	case standby.Reload:
		return reload(s, req)
	case standby.Promote:
		return promote(s, req, w)
	case standby.CallOff:
		if s.Role == keyspace.Promoting && !s.Sealed {
			s.Role, s.Follower = keyspace.Following, 0
		}
		return nil
	case standby.Acquire:
		return acquire(s, req, w)
	case standby.Open:
		if s.Role == keyspace.Serving && s.Promoted != 0 && s.Rehearsal == req.Rehearsal {
			return nil
		}
	}

	if err := CheckFollower(s, req); err != nil {
		return err
	}
	switch req.Action {
	case standby.Release:
		s.Follower = 0
		return nil
	case standby.Begin:
		return begin(c, req, w)
	case standby.Mirror:
		return mirror(c, req, w)
	case standby.Commit:
		return commit(s, req, w)
	case standby.Seal:
		return seal(s, w)
	case standby.Open:
		return open(s, req, w)
	}
	return errcode.New(errcode.InvalidRequest, fmt.Sprintf("the action %.40q is unknown", req.Action))
}

// CheckFollower returns an error unless the sender of a request is the cluster's follower.
func CheckFollower(s *keyspace.Standby, req standby.Request) error {
	if req.Follower == 0 || req.Follower != s.Follower {
		return standby.ErrSuperseded
	}
	return nil
}

func demote(s *keyspace.Standby, w World) error {
	switch s.Role {
	case keyspace.Serving:
		*s = keyspace.Standby{Role: keyspace.Demoted, Since: w.Now, Promoted: s.Promoted, Promotion: s.Promotion, Rehearsal: s.Rehearsal}
	case keyspace.Following, keyspace.Promoting:
		return notMet("the cluster is a standby, and serves no application")
	}
	return nil
}

// finalize rejects the request of an earlier demotion, which has waited for other transactions.
func finalize(s *keyspace.Standby, req standby.Request, w World) error {
	if s.Role != keyspace.Demoted || req.Position.IsSet() && req.Position.At != s.Since {
		return notMet("the demotion was called off")
	}
	if s.Final == 0 {
		s.Final = w.Now
	}
	return nil
}

func resume(s *keyspace.Standby, req standby.Request, w World) error {
	switch {
	case s.Role == keyspace.Serving:
		return nil
	case s.Follows():
		return notMet("the cluster has become a standby, and needs a promotion")
	case s.Successor.Number != 0 && !req.Force:
		return notMet("the other site was promoted, and may have writes that this cluster lacks: " +
			"run flotilla standby reload to get them, or add --force to give them up")
	case s.Successor.Number != 0: // clients that have used the successor accept only a higher number
		s.Promotion = keyspace.Promotion{
			Number: s.Successor.Number + 1, Cluster: w.Cluster, At: w.Now, Source: s.Successor.Cluster, Reached: s.Successor.At,
		}
	}
	*s = keyspace.Standby{Since: w.Now, Promoted: s.Promoted, Promotion: s.Promotion, Rehearsal: s.Rehearsal}
	return nil
}

// yield ignores a promotion that is known, or that has replaced another cluster.
func yield(s *keyspace.Standby, req standby.Request, w World) {
	other := req.Successor
	switch {
	case s.Follows() || other.Number <= max(s.Promotion.Number, s.Successor.Number) || other.Source != w.Cluster:
		return
	case req.Withdrawn:
		// The promotion was abandoned, or an earlier release has promoted this cluster since, without a
		// number. Clients accept no lower number, and the other site's next promotion takes a higher one.
		if w.Numbered && !s.Rehearsal {
			s.Promotion = keyspace.Promotion{Number: other.Number, Cluster: w.Cluster, At: w.Now, Source: other.Cluster, Reached: other.At}
		}
		return
	case other.Reached < s.Promoted: // this cluster was promoted later
		return
	}

	if s.Role == keyspace.Serving {
		_ = demote(s, w) // it fails only for a standby
		s.Yielded = true
	}
	if w.Numbered {
		s.Successor = other
	}
}

func reload(s *keyspace.Standby, req standby.Request) error {
	switch {
	case s.Role == keyspace.Serving:
		return notMet("the cluster is serving applications: if it should become a standby, run flotilla standby demote first")
	case req.Empty && s.Role != keyspace.Demoted: // a delayed request of a second follower
		return errOutOfOrder
	case s.Role == keyspace.Promoting:
		s.Role, s.Follower = keyspace.Following, 0
	}

	s.Reload = true
	switch {
	case s.Role != keyspace.Demoted: // a standby may load its own position again, because a lost source adds no layer
		s.ReloadAfter = max(s.Reached.At, 1) - 1
	case req.Empty || s.Rehearsal: // no key is worth keeping
		s.ReloadAfter = 0
	case s.Successor.Number != 0: // unlike Since, this does not depend on the clocks
		s.ReloadAfter = s.Successor.At
	default: // a backup from before the cluster's own keys would replace them with older ones
		s.ReloadAfter = s.Since
	}
	return nil
}

func promote(s *keyspace.Standby, req standby.Request, w World) error {
	switch {
	case !s.Follows():
		return errServing
	case !s.Reached.IsSet():
		return errNoPosition
	case w.Recovered > s.Loaded:
		return errRecovered
	case req.Rehearsal && !w.Numbered:
		return notMet("a rehearsal needs feature level 9 on every store and scheduler: upgrade them")
	case s.Role == keyspace.Following:
		s.Role, s.Since, s.Reload = keyspace.Promoting, w.Now, false
	}
	return nil
}

func acquire(s *keyspace.Standby, req standby.Request, w World) error {
	switch {
	case req.Follower == 0:
		return errcode.New(errcode.InvalidRequest, "the request names no follower")
	case !s.Follows() && !s.Reload:
		return errServing
	case req.Promotion && s.Role != keyspace.Promoting:
		return notMet("the promotion was called off")
	case req.Promotion:
		s.Follower = req.Follower
		return nil
	case s.Role == keyspace.Promoting && !s.Next.IsSet():
		return standby.ErrPromoting
	case s.Follower != 0 && s.Follower != req.Follower && w.FollowerAlive:
		return standby.ErrOccupied
	}
	s.Follower, s.Location = req.Follower, req.Location
	return nil
}

// checkStep returns an error unless a new step may lead to the position of a request.
//
// Usually a step continues the position that the standby has reached: from time 100 of cluster A it may
// lead to 130 of A, but not to 90, not to cluster B, and not while a step to 120 is still open.
//
// A load replaces all keys, and so need not continue anything in two cases:
//
//   - A reload was permitted for backups after 150. A load of any cluster's backup at 160 may begin, even
//     if a promotion has changed rows. A load at 140 may not, because that backup is too old.
//   - A load to 200 is open, and its backup has been pruned. A load to 260 may take its place.
//
// If the last load began at 300 and a recovery at 400 may have lost writes, no step continues the
// position, because a layer has only the keys that have changed, and would not bring the others back.
func checkStep(s *keyspace.Standby, req standby.Request, w World) error {
	to, from := req.Position, s.Reached
	continues := from.IsSet() && to.Cluster == from.Cluster && to.At > from.At && !s.Next.IsSet()
	switch {
	case s.Role == keyspace.Promoting && !req.Promotion:
		return standby.ErrPromoting
	case req.Catalog != nil && req.Catalog.Standby.Rehearsal:
		return notMet("the backup is that of a rehearsal, whose keys must not replace those of another cluster")
	case to.Load && s.Reload && to.At > s.ReloadAfter:
		return nil
	case s.Sealed:
		return standby.ErrPromoting
	case to.Load && s.Next.Load && to.At > s.Next.At: // the backup of the open load is gone
		return nil
	case !continues:
		return errOutOfOrder
	case w.Recovered > s.Loaded:
		return errRecovered
	}
	return nil
}

func begin(c *keyspace.Catalog, req standby.Request, w World) error {
	s, to := &c.Standby, req.Position
	if to.IsSet() && to == s.Next && !s.Reload {
		return nil
	}
	if err := checkStep(s, req, w); err != nil {
		return err
	}

	consistent := s.Reached.IsSet() && !s.Next.IsSet()
	if s.Role == keyspace.Demoted {
		s.Role, s.Since, s.Final, s.Rehearsal, s.Yielded = keyspace.Following, w.Now, 0, false, false
	}
	if to.Load && (s.Reload || s.Next.Load) {
		if to.Cluster != s.Reached.Cluster {
			s.Source = keyspace.Source{}
		}
		s.Reached, s.Reload, s.ReloadAfter, s.Sealed = keyspace.Position{}, false, 0, false
	}
	if to.Load {
		s.Loaded = w.Now
	}
	// The scheduler rejects this step, and not a part of it, while one of its servers could not serve the rows.
	c.CompressedEtcd = c.CompressedEtcd || req.Catalog != nil && req.Catalog.CompressedEtcd
	s.Next = to
	if consistent && req.Catalog != nil {
		return checkMirror(c.Clone(), req, w)
	}
	return nil
}

// checkMirror keeps a standby from beginning a step that it could not finish. The standby then lags, but
// can still be promoted.
func checkMirror(c *keyspace.Catalog, req standby.Request, w World) error {
	reserved := c.Reservation
	if err := mirror(c, req, w); err != nil || len(w.SilentStores) == 0 {
		return err
	}

	needsAllStores := c.Reservation != reserved || obstacle(c, nil) != nil
	for i := range req.Catalog.Keyspaces {
		needsAllStores = needsAllStores || obstacle(c, &req.Catalog.Keyspaces[i]) != nil
	}
	if needsAllStores {
		return notMet("the source's next change of its keyspaces needs the stores %v, which do not answer: start or remove them", w.SilentStores)
	}
	return nil
}

// commit also accepts a position without Begin, for layers that change nothing.
func commit(s *keyspace.Standby, req standby.Request, w World) error {
	to := req.Position
	switch {
	case !to.IsSet():
		return errOutOfOrder
	case to == s.Next:
		s.Reached, s.Next = to, keyspace.Position{}
	case to == s.Reached:
	case to.Load:
		return errOutOfOrder
	default:
		if err := checkStep(s, req, w); err != nil {
			return err
		}
		s.Reached = to
	}
	return nil
}

func seal(s *keyspace.Standby, w World) error {
	switch {
	case s.Role != keyspace.Promoting:
		return errOutOfOrder
	case s.Next.IsSet():
		return errOpenStep
	case w.Recovered > s.Loaded && !s.Sealed:
		return errRecovered
	}
	s.Sealed = true
	return nil
}

func open(s *keyspace.Standby, req standby.Request, w World) error {
	if s.Role != keyspace.Promoting || !s.Sealed {
		return errOutOfOrder
	}

	if w.Numbered && !req.Rehearsal {
		s.Promotion = keyspace.Promotion{
			Number:  max(s.Promotion.Number, s.Successor.Number, s.Source.Number) + 1,
			Cluster: w.Cluster, At: w.Now, Source: s.Reached.Cluster, Reached: s.Reached.At,
		}
	}

	// Reached stays, so that a repeated command can still print the moment.
	*s = keyspace.Standby{Since: w.Now, Promoted: w.Now, Promotion: s.Promotion, Rehearsal: req.Rehearsal, Reached: s.Reached}
	return nil
}
