package settings

import (
	"regexp"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/complaint"
)

// ZoneLabel is the label of stores whose values replication.leader-zones lists.
const ZoneLabel = "zone"

var zoneName = regexp.MustCompile(`^[-A-Za-z0-9_./]{1,256}$`)

// CheckZone adds a complaint about a key unless a store's label can have the value zone.
func CheckZone(bad *complaint.List, key, zone string) {
	bad.When(!zoneName.MatchString(zone), key,
		"%.100q is not the name of a zone: use letters, digits and hyphens, as in eu-west-1a", zone)
}

func (r Replication) checkZones(bad *complaint.List) {
	const key = "replication.leader-zones"
	bad.When(len(r.LeaderZones) > maxLeaderZones, key, "has more than %d zones", maxLeaderZones)
	for i, zone := range r.LeaderZones[:min(len(r.LeaderZones), maxLeaderZones)] {
		CheckZone(bad, key, zone)
		bad.When(r.ZoneRank(zone) < i, key, "names %.100q twice", zone)
	}
}

// CheckIsolation adds a complaint if the isolation level is not a location label. It is not part of
// Config.Check, because one of the two keys may be stored and the other configured.
func (r Replication) CheckIsolation(bad *complaint.List) {
	bad.When(r.IsolationLevel != "" && indexFold(r.LocationLabels, r.IsolationLevel) < 0, "replication.isolation-level",
		"%.100q is not one of replication.location-labels %q: add it there, or change the level",
		r.IsolationLevel, r.LocationLabels)
}

// ZoneRank returns the index of a zone in LeaderZones. All other zones share the rank after the last.
func (r Replication) ZoneRank(zone string) int {
	if i := indexFold(r.LeaderZones, zone); i >= 0 {
		return i
	}
	return len(r.LeaderZones)
}

// IsolationLabels returns the labels that together name a place for at most one replica of a region:
// the isolation level and the wider labels, because rack 1 of zone a is not rack 1 of zone b.
func (r Replication) IsolationLabels() []string {
	if r.IsolationLevel == "" {
		return nil
	}
	if i := indexFold(r.LocationLabels, r.IsolationLevel); i >= 0 {
		return r.LocationLabels[:i+1]
	}
	return []string{r.IsolationLevel} // a stored level also holds if this member's file lacks the label
}

func indexFold(list []string, name string) int {
	return slices.IndexFunc(list, func(s string) bool { return strings.EqualFold(s, name) })
}
