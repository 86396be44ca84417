package health

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// placeKeys are the usual keys of labels that say where a store is, the widest first. Other labels,
// such as the kind of a disk, are not expected in replication.location-labels.
var placeKeys = []string{"region", "dc", "datacenter", "site", "zone", "az", "room", "rack", "host"}

// wideKeys is how many of placeKeys are zones or larger.
const wideKeys = 6

// locations checks the stores' labels against replication.location-labels, and the replicas against both.
type locations struct {
	keys   []string         // replication.location-labels
	stores []*cluster.Store // registered, and not staged, leaving or removed

	widest string            // the first of keys that a store has
	place  map[uint64]string // each store's value of widest

	sharing  int    // regions with several voters in one place
	majority int    // those among them that the loss of this place would stop
	example  uint64 // the first of them, and its place
	shared   string
}

func newLocations(s *State) *locations {
	l := &locations{keys: s.LocationLabels, place: make(map[uint64]string)}
	for _, store := range s.Stores {
		if store.Registered() && !store.Removed() && !store.Leaving() && !store.Staged() {
			l.stores = append(l.stores, store)
		}
	}
	if i := slices.IndexFunc(l.keys, func(key string) bool { return l.values(key) > 0 }); i >= 0 {
		l.widest = l.keys[i]
		for _, store := range s.Stores {
			l.place[store.Meta.Id] = strings.ToLower(store.Label(l.widest))
		}
	}
	return l
}

// values counts the different values that the stores have for a key.
func (l *locations) values(key string) int {
	seen := make(map[string]bool)
	for _, s := range l.stores {
		if v := s.Label(key); v != "" {
			seen[strings.ToLower(v)] = true
		}
	}
	return len(seen)
}

// region counts a region whose voters share a place. Voters that are being demoted do not count.
func (l *locations) region(r *cluster.Region) {
	if l.widest == "" {
		return
	}
	places := make([]string, 0, 8)
	for _, p := range r.Meta.Peers {
		if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter {
			places = append(places, l.place[p.StoreId])
		}
	}
	most, shared := 1, ""
	for i, place := range places {
		n := 0
		for _, other := range places[i:] {
			if other == place {
				n++
			}
		}
		if place != "" && n > most {
			most, shared = n, place
		}
	}
	if most == 1 {
		return
	}
	if l.sharing++; l.sharing == 1 {
		l.example, l.shared = r.ID(), shared
	}
	if 2*most >= len(places) {
		l.majority++
	}
}

// advice returns what an administrator should change. REQUIRES: all regions are counted.
func (l *locations) advice(replicas int) (list []Advice) {
	for _, key := range l.keys {
		if text, command := l.missing(key); text != "" {
			list = append(list, Advice{Kind: LabelMissing, Label: key, Text: text, Command: command})
		}
	}
	if unused := l.unused(); len(unused) > 0 {
		wanted := slices.DeleteFunc(slices.Concat(l.keys, unused), func(key string) bool { return l.values(key) == 0 })
		slices.SortStableFunc(wanted, byWidth)
		list = append(list, Advice{
			Kind:    LabelUnused,
			Text:    fmt.Sprintf("the stores differ in %s, but replicas are not spread by that", strings.Join(unused, " and ")),
			Command: "flotilla config set " + quoted("location-labels="+strings.Join(wanted, ",")),
		})
	}
	if l.sharing > 0 {
		text, command := l.describeSharing(replicas)
		list = append(list, Advice{Kind: LocationShared, Text: text, Command: command})
	}
	return list
}

// missing names the stores that lack a location label.
func (l *locations) missing(key string) (text, command string) {
	var without []string
	for _, s := range l.stores {
		if s.Label(key) == "" {
			without = append(without, fmt.Sprint(s.Meta.Id))
		}
	}
	command = "flotilla store label ID " + quoted(key+"=VALUE")
	switch has := l.storeKeys(); {
	case len(without) == 0:
		return "", ""
	case len(without) < len(l.stores):
		return fmt.Sprintf("the location label %s is missing on %s", key, nameStores(without)), command
	case len(has) == 0:
		return fmt.Sprintf("replication.location-labels names %s, but no store has a label", key), command
	default:
		return fmt.Sprintf("replication.location-labels names %s, but no store has that label; the stores have %s", key, strings.Join(has, ", ")), ""
	}
}

// storeKeys returns the keys of all labels of the stores, sorted.
func (l *locations) storeKeys() []string {
	keys := make(map[string]bool)
	for _, s := range l.stores {
		for _, label := range s.Meta.Labels {
			if label.Value != "" {
				keys[strings.ToLower(label.Key)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(keys))
}

// unused returns the labels that tell the stores' places apart and are no location labels. Once a
// label is in use, it may be a choice to ignore the narrower ones.
func (l *locations) unused() []string {
	limit := len(placeKeys)
	if l.widest != "" {
		limit = wideKeys
		if i := width(l.widest); i >= 0 {
			limit = i
		}
	}
	keys := slices.DeleteFunc(l.storeKeys(), func(key string) bool {
		used := slices.ContainsFunc(l.keys, func(k string) bool { return strings.EqualFold(k, key) })
		return used || width(key) < 0 || width(key) >= limit || l.values(key) < 2
	})
	slices.SortStableFunc(keys, byWidth)
	return keys
}

// width returns the index of a key in placeKeys, or -1. A key may have a prefix, as in Kubernetes.
func width(key string) int { return slices.Index(placeKeys, path.Base(strings.ToLower(key))) }

// byWidth orders keys, the widest first and unknown ones last.
func byWidth(a, b string) int {
	n := len(placeKeys) + 1
	return (width(a)+n)%n - (width(b)+n)%n
}

func (l *locations) describeSharing(replicas int) (text, command string) {
	text = fmt.Sprintf("replicas share a %s in %s, for example in region %d (%s=%s)", l.widest, count(l.sharing, "region"), l.example, l.widest, l.shared)
	if l.majority > 0 {
		text += fmt.Sprintf(", and the loss of one %s can stop %s", l.widest, count(l.majority, "region"))
	}
	if n := l.values(l.widest); n < replicas {
		return text + fmt.Sprintf(": the stores have %s of %s for %s", count(n, "value"), l.widest, count(replicas, "replica")), ""
	}
	return text, fmt.Sprintf("flotilla explain region %d", l.example)
}

// quoted protects an argument from the shell. Of the characters of a key, only $ needs that.
func quoted(arg string) string {
	if strings.Contains(arg, "$") {
		return "'" + arg + "'"
	}
	return arg
}
