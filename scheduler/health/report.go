package health

import (
	"fmt"
	"strings"
)

// Report describes a cluster's health. Programs read it as JSON.
type Report struct {
	ClusterName string `json:"cluster_name,omitempty"` // empty if the cluster has no name

	Healthy  bool     `json:"healthy"`
	Starting bool     `json:"starting"` // the scheduler has just begun to lead, and waits for first reports
	Summary  string   `json:"summary"`
	Replicas int      `json:"replicas"` // of each region
	Counts   Counts   `json:"counts"`
	Stores   []Store  `json:"stores"`         // by id, without removed ones
	Marked   []Region `json:"marked_regions"` // regions that need attention, worst first; at most MaxMarked

	// BrokenLinks are those between stores that are up.
	BrokenLinks []Link `json:"broken_links,omitempty"`

	// GCFailure is why the last round of garbage collection failed. It does not affect Healthy,
	// because the cluster still serves all requests.
	GCFailure string `json:"gc_failure,omitempty"`

	// Unconfirmed is why the settings of a recovered scheduler are not confirmed, with the remedy.
	// It does not affect Healthy either.
	Unconfirmed string `json:"settings_unconfirmed,omitempty"`

	// Warnings are sentences about what an administrator should change. They do not affect Healthy.
	Warnings []string `json:"warnings,omitempty"`

	// Advice holds the parts of those Warnings that concern locations.
	Advice []Advice `json:"-"`

	// Backups are the last backups that were reported. Their age does not affect Healthy.
	Backups Backups `json:"backups,omitzero"`

	// Sentence has the parts of Summary.
	Sentence Sentence `json:"-"`
}

// Counts holds totals over all stores and regions.
type Counts struct {
	Stores          int `json:"stores"`
	StoresDown      int `json:"stores_down"`
	StoresLeaving   int `json:"stores_leaving"`
	StoresFull      int `json:"stores_disk_full"` // they reject writes
	Regions         int `json:"regions"`
	WithoutMajority int `json:"regions_without_majority"`
	WithoutLeader   int `json:"regions_without_leader"`
	Short           int `json:"regions_short_of_replicas"`  // and with a majority
	Gaps            int `json:"unknown_ranges"`             // ranges of keys for which no region is known
	SharingLocation int `json:"regions_sharing_a_location"` // several voters have one value of the widest location label

	StoresImpaired int `json:"stores_impaired,omitempty"` // up and not full, with a stalled disk or without the scheduler
	BrokenLinks    int `json:"broken_links,omitempty"`    // each direction counts
}

// Link says that the messages of one store do not reach another one.
type Link struct {
	From uint64 `json:"from_store"`
	To   uint64 `json:"to_store"`
}

// Store describes one store's health.
type Store struct {
	ID         uint64     `json:"id"`
	Addr       string     `json:"addr"`
	StatusAddr string     `json:"status_addr"`
	Version    string     `json:"version"`
	State      StoreState `json:"state"`
	Leaving    bool       `json:"leaving"`
	Staged     bool       `json:"staged,omitempty"` // it waits for a plan to admit it
	DiskFull   bool       `json:"disk_full"`
	Busy       bool       `json:"busy"` // a disk write takes as long as an election
	Regions    int        `json:"regions"`
	Leaders    int        `json:"leaders"`
	HeardAgo   string     `json:"heard_ago"`

	DiskStalled bool `json:"disk_stalled,omitempty"` // a write has not ended for several seconds
	LinkBroken  bool `json:"link_broken,omitempty"`  // it is at one end of Report.BrokenLinks
	NoScheduler bool `json:"no_scheduler,omitempty"` // other stores say that it runs and cannot reach the scheduler

	// For a store that is down and has replicas: the time until their replacement is due, which is
	// empty while repair is turned off, and a sentence that also names any obstacle.
	RepairIn string `json:"repair_in,omitempty"`
	Repair   string `json:"repair,omitempty"`
}

// StoreState is a store's availability.
type StoreState string

// The states of a store.
const (
	Up           StoreState = "up"
	Silent       StoreState = "silent"       // it does not answer the scheduler, and is not yet disconnected
	Disconnected StoreState = "disconnected" // no heartbeat for cluster.DisconnectedAfter
	Stopping     StoreState = "stopping"     // its last heartbeat announced a shutdown
	Unknown      StoreState = "unknown"      // it has not reported yet to a scheduler that has just begun
)

// Down reports whether the replicas of the store do not count.
func (s *Store) Down() bool {
	return s.State == Silent || s.State == Disconnected || s.State == Stopping
}

func (c *Counts) well() bool {
	return c.StoresDown+c.StoresFull+c.StoresImpaired+c.BrokenLinks+c.WithoutMajority+c.WithoutLeader+c.Short+c.Gaps == 0
}

// sumUp sets Sentence, Summary and Healthy.
func (r *Report) sumUp(bootstrapped bool, silentStores, silentRegions int) {
	c, s := &r.Counts, &r.Sentence
	stores, regions := count(c.Stores, "store"), count(c.Regions, "region")
	switch {
	case !bootstrapped:
		s.waiting = true
		s.add(fmt.Sprintf("waiting for stores: %d of the %d that the first region needs have registered", c.Stores, r.Replicas))
	case c.Stores == 0:
		s.waiting = true
		s.add("waiting for stores: none has registered since the scheduler took the cluster over")
	case r.Starting:
		s.waiting = true
		s.add(fmt.Sprintf("waiting for reports: the scheduler has just begun to lead; %d of %s and %d of %s have reported",
			c.Stores-silentStores-r.countSilent(), stores, c.Regions-silentRegions, regions) + r.noAnswer())
	case c.well():
		s.Healthy = true
		replicas := count(r.Replicas, "replica")
		if r.Unconfirmed != "" { // surplus replicas stay
			replicas = "at least " + replicas
		}
		s.add(fmt.Sprintf("%s up, %s, each with %s and a leader%s", stores, regions, replicas, r.leaving()))
	default:
		s.add(fmt.Sprintf("%d of %s up%s", c.Stores-c.StoresDown, stores, c.regionFaults()+r.alsoWrong()+r.leaving()))
	}

	if r.GCFailure != "" {
		s.add("garbage collection fails: see flotilla gc show")
	}
	if r.Unconfirmed != "" {
		s.add("the settings are not confirmed since the scheduler was recovered, so nothing is balanced, merged or collected: " + r.Unconfirmed)
	}
	r.Healthy, r.Summary = s.Healthy, s.String()
}

// regionFaults counts the regions with each fault that at least one region has.
func (c *Counts) regionFaults() string {
	text := ""
	add := func(regions int, ofOne, ofSeveral string) {
		switch {
		case regions == 0:
		case c.Regions == 1:
			text += "; the only region " + ofOne
		case regions == 1:
			text += fmt.Sprintf("; 1 of %d regions %s", c.Regions, ofOne)
		default:
			text += fmt.Sprintf("; %d of %d regions %s", regions, c.Regions, ofSeveral)
		}
	}
	add(c.WithoutLeader, "has no leader", "have no leader")
	add(c.Short, "is short of replicas", "are short of replicas")
	add(c.WithoutMajority, "has no majority", "have no majority")
	return text
}

func (r *Report) countSilent() (n int) {
	for i := range r.Stores {
		if r.Stores[i].State == Silent {
			n++
		}
	}
	return n
}

// noAnswer names the stores that do not answer and are not yet disconnected.
func (r *Report) noAnswer() string {
	silent := r.named(func(s *Store) bool { return s.State == Silent })
	switch r.countSilent() {
	case 0:
		return ""
	case 1:
		return "; " + silent + " does not answer"
	}
	return "; " + silent + " do not answer"
}

func (r *Report) alsoWrong() string {
	text := r.noAnswer()
	if r.Counts.StoresFull > 0 {
		text += "; a full disk rejects writes on " + r.named(func(s *Store) bool { return s.DiskFull && s.State == Up })
	}
	if stalled := r.named(func(s *Store) bool { return s.DiskStalled && s.State == Up }); stalled != "" {
		text += "; the disk has stalled on " + stalled
	}
	if alone := r.named(func(s *Store) bool { return s.NoScheduler }); alone != "" {
		text += "; " + alone + " cannot reach the scheduler"
	}
	if n := r.Counts.BrokenLinks; n > 0 {
		text += "; the stores have " + count(n, "broken link")
	}
	if n := r.Counts.Gaps; n > 0 {
		text += fmt.Sprintf("; no region is known for %s of keys", count(n, "range"))
	}
	return text
}

// leaving describes the progress of store removals.
func (r *Report) leaving() string {
	if r.Counts.StoresLeaving == 0 {
		return ""
	}
	left, verb := 0, "are"
	if r.Counts.StoresLeaving == 1 {
		verb = "is"
	}
	for i := range r.Stores {
		if r.Stores[i].Leaving {
			left += r.Stores[i].Regions
		}
	}
	return fmt.Sprintf("; %s %s leaving, with %s to move", r.named(func(s *Store) bool { return s.Leaving }), verb, count(left, "replica"))
}

// maxNamed is how many stores a sentence names.
const maxNamed = 5

func (r *Report) named(is func(*Store) bool) string {
	var ids []string
	for i := range r.Stores {
		if is(&r.Stores[i]) {
			ids = append(ids, fmt.Sprint(r.Stores[i].ID))
		}
	}
	return nameStores(ids)
}

func nameStores(ids []string) string {
	switch n := len(ids); {
	case n == 0:
		return ""
	case n == 1:
		return "store " + ids[0]
	case n > maxNamed:
		return count(n, "store")
	}
	return "stores " + strings.Join(ids, ", ")
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
