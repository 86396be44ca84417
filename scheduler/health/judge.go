package health

import (
	"bytes"
	"iter"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
)

// State is a cluster as its scheduler knows it.
type State struct {
	Now          time.Time
	Began        time.Time // when this scheduler began to lead, after it had read its database
	Bootstrapped bool
	Replicas     int
	Stores       []*cluster.Store          // by id
	Regions      iter.Seq[*cluster.Region] // in the order of their keys
	GCFailure    string                    // why the last round of garbage collection failed
	Unconfirmed  string                    // why the settings of a recovered scheduler are not confirmed

	Splits         []cluster.Split // recent ones that may have left a gap
	LocationLabels []string        // replication.location-labels
	RepairAfter    time.Duration   // schedule.max-store-down-time; 0 if the settings are unknown
	RepairOff      string          // why no replica is replaced, if so

	LeaderZones     []string // replication.leader-zones
	IsolationLabels []string // replication.isolation-level, after the wider location labels
}

// Judge returns the health report for a state.
func Judge(s State) *Report {
	j := &judgment{state: &s, stores: make(map[uint64]*Store), damaged: make(map[uint64][]uint64)}
	j.locations = newLocations(&s)
	j.links = replica.LinksOf(s.Now, s.Stores)
	j.early = s.Now.Sub(s.Began) <= cluster.DisconnectedAfter
	j.report = Report{Replicas: s.Replicas, GCFailure: s.GCFailure, Unconfirmed: s.Unconfirmed, Stores: []Store{}, Marked: []Region{}}
	for _, store := range s.Stores {
		if !store.Removed() {
			j.report.Stores = append(j.report.Stores, j.describe(store))
			j.damaged[store.Meta.Id] = store.Damaged
		}
	}
	for i := range j.report.Stores {
		j.stores[j.report.Stores[i].ID] = &j.report.Stores[i]
	}
	for r := range s.Regions {
		j.region(r)
	}
	j.finish()
	for _, store := range s.Stores {
		j.planRepair(store)
	}
	if s.RepairAfter > 0 {
		j.report.Advice = slices.Concat(j.locations.advice(s.Replicas), j.zoneAdvice())
	}
	for _, a := range j.report.Advice {
		j.report.Warnings = append(j.report.Warnings, a.String())
	}
	return &j.report
}

// reportedWithin is how long a leader may be silent: three report intervals of a hibernating
// region. A leader that has lost its majority stops reporting, although its store may be up.
const reportedWithin = 15 * time.Minute

type judgment struct {
	state   *State
	report  Report
	stores  map[uint64]*Store   // in the report
	damaged map[uint64][]uint64 // peers, by store

	locations *locations
	links     replica.Links

	early         bool // stores and regions have not had the time to report
	silentRegions int  // without a report since the scheduler began

	end    []byte                    // of the last region
	ended  bool                      // the last region ends with the key space
	marked [len(severities)][]Region // by severity
}

func (j *judgment) describe(s *cluster.Store) Store {
	m, weakness := s.Meta, replica.Weakness(j.state.Now, s)
	d := Store{
		ID: m.Id, Addr: m.Address, StatusAddr: m.StatusAddress, Version: m.Version,
		State: Up, Leaving: s.Leaving(), Staged: s.Staged(), HeardAgo: "never",
		DiskFull: weakness&fitness.FullDisk != 0,
		Busy:     s.Stats.GetIsBusy(),

		DiskStalled: weakness&fitness.StalledDisk != 0,
		NoScheduler: weakness&fitness.NoScheduler != 0,
	}
	if m.LastHeartbeat > 0 {
		d.HeardAgo = max(0, j.state.Now.Sub(time.Unix(0, m.LastHeartbeat))).Round(time.Second).String()
	}
	heard := s.Registered() && s.Seen.After(j.state.Began)
	switch {
	case !j.state.Bootstrapped, !heard && j.early && s.Silent.IsZero(): // before the first region, reports of stores are rejected
		d.State = Unknown
	case !heard && !j.early, s.Health(j.state.Now) != cluster.Up:
		d.State = Disconnected
	case s.Stats.GetIsStopping():
		d.State = Stopping
	case !s.Answers(j.state.Now):
		d.State = Silent
	}
	return d
}

// region judges one region. While its members change it has two sets of voters, and needs a
// majority of both.
func (j *judgment) region(r *cluster.Region) {
	if bytes.Compare(r.Meta.StartKey, j.end) > 0 {
		j.gap(j.end, r.Meta.StartKey)
	}
	j.end, j.ended = r.Meta.EndKey, len(r.Meta.EndKey) == 0

	j.report.Counts.Regions++
	j.locations.region(r)
	var outgoing, incoming voters
	for _, p := range r.Meta.Peers {
		if s := j.stores[p.StoreId]; s != nil {
			s.Regions++
		}
		c := j.condition(r, p)
		if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_DemotingVoter {
			outgoing.add(c)
		}
		if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter {
			incoming.add(c)
		}
	}
	silent := j.state.Now.Sub(r.Seen)
	switch {
	case r.Leader == nil && silent < cluster.SettledWithin: // a split has just made it
		return
	case r.Leader == nil && j.early:
		j.silentRegions++
		return
	}
	leader := j.stores[r.Leader.GetStoreId()]
	if leader != nil && (leader.State == Disconnected || leader.State == Silent || silent > reportedWithin || !outgoing.elect() || !incoming.elect()) {
		leader = nil // a stopping store still leads the regions that it has not transferred
	}
	if leader != nil && j.links.Separate(leader.ID, j.links.Leader(r)) {
		leader = nil // the others elect a new one
	}
	if leader != nil {
		leader.Leaders++
	}
	if worst := j.countProblems(leader, outgoing, incoming); worst != none {
		j.mark(r, worst, leader, incoming.well)
	}
}

// countProblems counts a region's problems and returns the worst.
func (j *judgment) countProblems(leader *Store, outgoing, incoming voters) (worst severity) {
	c := &j.report.Counts
	worst = none
	commits := outgoing.commit() && incoming.commit()
	if commits && incoming.well < j.state.Replicas {
		c.Short++
		worst = short
	}
	if leader == nil {
		c.WithoutLeader++
		worst = noLeader
	}
	if !commits {
		c.WithoutMajority++
		worst = noMajority
	}
	return worst
}

// voters counts one set of voters.
type voters struct{ all, alive, well int }

func (v *voters) add(c replica.Condition) {
	v.all++
	if c.Alive() {
		v.alive++
	}
	if c == replica.Well {
		v.well++
	}
}

// elect reports whether the voters can have a leader, commit whether they can write now.
func (v *voters) elect() bool  { return 2*v.alive > v.all }
func (v *voters) commit() bool { return 2*v.well > v.all }

func (j *judgment) condition(r *cluster.Region, p *metapb.Peer) replica.Condition {
	switch s := j.stores[p.StoreId]; {
	case s == nil:
		return replica.Gone
	case s.State == Silent:
		return replica.Unreachable
	case s.Down():
		return replica.Down
	}
	return replica.Judge(j.state.Now, r, p, j.damaged[p.StoreId], j.links)
}

// finish counts the stores and sums up.
func (j *judgment) finish() {
	r := &j.report
	c := &r.Counts
	if !j.ended && j.state.Bootstrapped {
		j.gap(j.end, nil)
	}
	c.SharingLocation = j.locations.sharing
	for _, l := range j.links.Broken {
		r.BrokenLinks = append(r.BrokenLinks, Link(l))
		j.stores[l.From].LinkBroken, j.stores[l.To].LinkBroken = true, true
	}
	c.BrokenLinks = len(r.BrokenLinks)

	silentStores := 0
	for i := range r.Stores {
		s := &r.Stores[i]
		c.Stores++
		switch {
		case s.Down():
			c.StoresDown++
		case s.State == Unknown:
			silentStores++
		case s.DiskFull:
			c.StoresFull++
		case s.DiskStalled, s.NoScheduler:
			c.StoresImpaired++
		}
		if s.Leaving {
			c.StoresLeaving++
		}
	}
	if j.state.Bootstrapped && j.early && silentStores+j.silentRegions+c.Gaps > 0 {
		r.Starting, c.Gaps = true, 0
	}
	for _, marked := range j.marked {
		r.Marked = append(r.Marked, marked[:min(len(marked), MaxMarked-len(r.Marked))]...)
	}
	r.sumUp(j.state.Bootstrapped, silentStores, j.silentRegions)
}
