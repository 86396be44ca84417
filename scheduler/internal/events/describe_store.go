package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

func storeEvent(id uint64, action, format string, args ...any) admin.Event {
	return admin.Event{Kind: "store", Store: id, Action: action, Text: fmt.Sprintf("store %d ", id) + fmt.Sprintf(format, args...)}
}

// describeStore compares two stored descriptors of a store. The first may be empty.
func (l *Log) describeStore(before, after []byte) (all []admin.Event) {
	was, is := &cluster.Store{Meta: new(metapb.Store)}, &cluster.Store{Meta: new(metapb.Store)}
	if was.Meta.Unmarshal(before) != nil || is.Meta.Unmarshal(after) != nil {
		return nil
	}
	add := func(action, format string, args ...any) {
		all = append(all, storeEvent(is.Meta.Id, action, format, args...))
	}
	switch {
	case was.Removed():
		add("forgotten", "is dropped from the lists of stores")
	case is.Meta.PhysicallyDestroyed:
		add("removed", "is declared lost by a recovery, and is removed permanently")
	case is.Removed():
		add("removed", "holds no more replicas, and is removed permanently")
	case is.Leaving() && !was.Leaving():
		add("removing", "is being removed")
	case was.Leaving() && !is.Leaving():
		add("kept", "stays: its removal is canceled")
	}
	if is.Removed() {
		return all
	}
	if !was.Registered() && is.Registered() {
		add("registered", "registered at %s (release %s, labels %s)", is.Meta.Address, release(is), labels(is))
		return all
	}
	var changes []string
	if was.Meta.Address != is.Meta.Address {
		changes = append(changes, fmt.Sprintf("address %s (was %s)", is.Meta.Address, was.Meta.Address))
	}
	if was.Meta.PeerAddress != is.Meta.PeerAddress {
		changes = append(changes, fmt.Sprintf("peer address %s (was %s)", cmp.Or(is.Meta.PeerAddress, "none"), cmp.Or(was.Meta.PeerAddress, "none")))
	}
	if release(was) != release(is) {
		changes = append(changes, fmt.Sprintf("release %s (was %s)", release(is), release(was)))
	}
	switch restarted := was.Meta.StartTimestamp != is.Meta.StartTimestamp; {
	case restarted && len(changes) > 0:
		add("restarted", "restarted with %s", strings.Join(changes, ", "))
	case restarted:
		all = append(all, l.flaps.admit(l.o.Env.Now(), storeEvent(is.Meta.Id, "restarted", "restarted"))...)
	case len(changes) > 0:
		add("changed", "registered again with %s", strings.Join(changes, ", "))
	}
	if labels(was) != labels(is) {
		add("labeled", "has the labels %s (was %s)", labels(is), labels(was))
	}
	return all
}

func release(s *cluster.Store) string { return cmp.Or(s.Release(), "unknown") }

func labels(s *cluster.Store) string {
	var pairs []string
	for _, l := range s.Meta.Labels {
		pairs = append(pairs, l.GetKey()+"="+l.GetValue())
	}
	slices.Sort(pairs)
	return cmp.Or(strings.Join(pairs, ","), "none")
}
