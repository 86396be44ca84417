package operator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// The controller's intervals.
const (
	// sendAgainAfter is when a command counts as lost.
	sendAgainAfter = 5 * time.Second

	// askAgainAfter is the pause before resending a temporarily rejected command.
	askAgainAfter = time.Second

	// restAfterRefusal is how long a region gets no automatic operator after a permanent
	// rejection. Without it, the checker would create the same operator again at once.
	restAfterRefusal = time.Minute

	// optionalPatience is how long a balancing operator retries its first step. Another region will
	// do as well, and the operator counts against a limit.
	optionalPatience = 3 * time.Second

	// missingFor is how long a region may be missing from the model, as it briefly is
	// between the reports of a split's parts.
	missingFor = 10 * time.Second
)

// Limits bounds what operators ask of one store. Users' operators are admitted regardless.
type Limits struct {
	Incoming  int // replicas copied to one store at once
	PerMinute func(store uint64) settings.StoreLimit

	transfers func(store uint64) settings.TransferLimits // replace Incoming where they are set; may be nil
}

// LimitsOf returns the limits that settings give.
func LimitsOf(s *settings.Settings) Limits {
	return Limits{Incoming: int(s.Schedule.MaxSnapshotCount), PerMinute: s.StoreLimit, transfers: s.TransferLimit}
}

// remembered is how many ended operators a controller keeps.
const remembered = 4096

// Controller admits and advances operators. It is not safe for concurrent use.
type Controller struct {
	limits  Limits
	running []*Operator          // in the order of their regions
	holds   map[uint64]*Operator // by every region an operator holds
	history []*Operator          // the newest last
	news    int                  // entries of history that News has not returned
	mark    uint64               // the newest mark given to a command

	charged map[account]time.Time // when it was used last
	refused map[uint64]*Operator  // by region: its newest operator, if that failed and is in history

	changed func(Record) // may be nil
}

// NewController returns a Controller without operators.
func NewController(l Limits) *Controller {
	return &Controller{limits: l, holds: make(map[uint64]*Operator),
		charged: make(map[account]time.Time), refused: make(map[uint64]*Operator)}
}

// SetLimits changes the limits for new operators.
func (c *Controller) SetLimits(l Limits) { c.limits = l }

// OnChange sets a function to call when an operator begins, completes a step or ends.
func (c *Controller) OnChange(f func(Record)) { c.changed = f }

func (c *Controller) noteChange(o *Operator) {
	if c.changed != nil {
		c.changed(o.record())
	}
}

// Add admits an operator and returns its first command, which the caller must send. The
// command is nil if the operator can only wait.
func (c *Controller) Add(v *cluster.View, o *Operator) (*pdpb.RegionHeartbeatResponse, error) {
	r := v.Region(o.Region)
	switch {
	case r == nil:
		return nil, impossible("region %d is not known", o.Region)
	case r.Leader == nil:
		return nil, impossible("region %d has no leader that has reported", o.Region)
	case r.Meta.RegionEpoch.ConfVer != o.confVer:
		return nil, impossible("region %d was changed meanwhile", o.Region)
	case o.advance(r, v.Now):
		return nil, impossible("region %d is already in the requested state", o.Region)
	}
	if err := o.Steps[o.at].possible(v, r); err != nil {
		return nil, err
	}
	if err := c.admit(v, o); err != nil {
		return nil, err
	}
	for _, id := range o.regions() {
		if old := c.holds[id]; old != nil {
			c.finish(old, Replaced, "by "+o.Name, v.Now)
		}
	}
	o.began, o.stepBegan = v.Now, v.Now
	c.charge(o, v.Now)
	at, _ := c.find(o.Region)
	c.running = slices.Insert(c.running, at, o)
	for _, id := range o.regions() {
		c.holds[id] = o
	}
	c.noteChange(o)
	return c.command(v, o, r), nil
}

// admit checks an operator against the running ones and the limits.
func (c *Controller) admit(v *cluster.View, o *Operator) error {
	for _, id := range o.regions() {
		if old := c.holds[id]; old != nil && old.Origin >= o.Origin {
			return &Busy{Region: id, Name: old.Name}
		}
	}
	if o.Origin == User {
		return nil
	}
	if old := c.refused[o.Region]; old != nil && o.Origin <= old.Origin && v.Now.Sub(old.ended) < restAfterRefusal {
		return &Limited{Why: "the region's store recently rejected an operator"}
	}
	room := c.Room(v, o.Origin)
	adds, removes := o.stores()
	for _, store := range adds {
		if why := room.NoAdd(store); why != "" {
			return &Limited{Why: fmt.Sprintf("store %d %s", store, why)}
		}
	}
	for _, store := range removes {
		if why := room.NoRemove(store); why != "" {
			return &Limited{Why: fmt.Sprintf("store %d %s", store, why)}
		}
	}
	return nil
}

// Count returns the number of running operators that the checker or a scheduler has made.
func (c *Controller) Count(by string) (n int) {
	for _, o := range c.running {
		if o.By == by {
			n++
		}
	}
	return n
}

// Observe advances a region's operator after a report, and returns the next command for
// the region's leader, or nil.
func (c *Controller) Observe(v *cluster.View, region uint64) *pdpb.RegionHeartbeatResponse {
	o := c.holds[region]
	if o == nil {
		return nil
	}
	r, runs := c.check(v, o)
	switch {
	case !runs || r == nil || o.Region != region:
		return nil
	case o.refused(r):
		c.handleRefusal(o, r, v.Now)
		return nil
	}
	return c.command(v, o, r)
}

// handleRefusal records a rejected command. Only Tick retries after a temporary rejection:
// a rejection triggers a report at once, so retrying here would be a busy loop.
func (c *Controller) handleRefusal(o *Operator, r *cluster.Region, now time.Time) {
	o.hitch = fmt.Sprintf("store %d refuses to %s: %s", r.Leader.GetStoreId(), o.Steps[o.at], r.Refusal.Why)
	if r.Refusal.Final {
		c.finish(o, Failed, o.hitch, now)
	} else if o.Origin == Balance && o.at == 0 && now.Sub(o.began) >= optionalPatience {
		c.finish(o, Canceled, o.hitch, now)
	}
}

// Tick advances all operators, and returns the commands that are due to be sent again.
func (c *Controller) Tick(v *cluster.View) (commands []*pdpb.RegionHeartbeatResponse) {
	for _, o := range slices.Clone(c.running) {
		r, runs := c.check(v, o)
		pause := sendAgainAfter
		if o.hitch != "" {
			pause = askAgainAfter
		}
		if !runs || r == nil || v.Now.Sub(o.sent) < pause {
			continue
		}
		if command := c.command(v, o, r); command != nil {
			commands = append(commands, command)
		}
	}
	return commands
}

// check advances an operator or ends it. r is its region, or nil if that is unknown.
func (c *Controller) check(v *cluster.View, o *Operator) (r *cluster.Region, runs bool) {
	if r = v.Region(o.Region); r == nil {
		return nil, c.checkMissing(v, o)
	}
	return r, c.checkKnown(v, o, r)
}

func (c *Controller) checkKnown(v *cluster.View, o *Operator, r *cluster.Region) (runs bool) {
	o.missing, o.start = time.Time{}, r.Meta.StartKey
	before := o.at
	if o.advance(r, v.Now) {
		c.finish(o, Success, "", v.Now)
		return false
	}
	if o.at != before {
		c.noteChange(o)
	}
	step := o.Steps[o.at]
	err := o.overtaken(r)
	if err == nil {
		err = step.possible(v, r)
	}
	if err == nil && o.Origin != User { // another store will do as well
		err = cmp.Or(o.targetsAnswer(v), o.silentFirst(v, r))
	}
	switch limit := step.limit(r); {
	case err != nil:
		c.finish(o, Canceled, err.Error(), v.Now)
		return false
	case v.Now.Sub(o.stepBegan) > limit:
		why := step.String() + " took longer than " + limit.String()
		if o.hitch != "" {
			why += ": " + o.hitch
		}
		c.finish(o, Timeout, why, v.Now)
		return false
	}
	return true
}

// checkMissing handles an operator whose region is missing from the model.
func (c *Controller) checkMissing(v *cluster.View, o *Operator) (runs bool) {
	switch {
	case o.merged(v):
		o.at++
		c.finish(o, Success, "", v.Now)
		return false
	case o.missing.IsZero():
		o.missing = v.Now
	case v.Now.Sub(o.missing) > missingFor:
		c.finish(o, Canceled, "the region is gone", v.Now)
		return false
	}
	return true
}

// command returns the current step's command, or nil if the region has no leader or the
// step can only wait.
func (c *Controller) command(v *cluster.View, o *Operator, r *cluster.Region) *pdpb.RegionHeartbeatResponse {
	if r.Leader == nil {
		return nil
	}
	resp := &pdpb.RegionHeartbeatResponse{RegionId: r.ID(), RegionEpoch: r.Meta.RegionEpoch, TargetPeer: r.Leader}
	if !o.Steps[o.at].command(v, r, resp) {
		return nil
	}
	if o.mark == 0 {
		// Marks derive from the time, so they differ from an earlier scheduler's marks.
		c.mark = max(c.mark+1, uint64(v.Now.UnixNano()))
		o.mark = c.mark
	}
	refusal.Mark(resp, o.mark)
	o.sent, o.hitch = v.Now, ""
	return resp
}

// Cancel ends a region's operator. A command that was already sent may still take effect.
func (c *Controller) Cancel(region uint64, why string, now time.Time) error {
	o := c.holds[region]
	if o == nil {
		return &NotFound{Region: region}
	}
	c.finish(o, Canceled, why, now)
	return nil
}

func (c *Controller) finish(o *Operator, s Status, why string, now time.Time) {
	o.status, o.end, o.ended, o.hitch = s, why, now, ""
	if at, found := c.find(o.Region); found {
		c.running = slices.Delete(c.running, at, at+1)
	}
	for _, id := range o.regions() {
		delete(c.holds, id)
	}
	c.history = append(c.history, o)
	c.news++
	c.noteChange(o)
	if delete(c.refused, o.Region); s == Failed {
		c.refused[o.Region] = o
	}
	if len(c.history) > remembered {
		if oldest := c.history[0]; c.refused[oldest.Region] == oldest {
			delete(c.refused, oldest.Region)
		}
		c.history = c.history[1:]
		c.news = min(c.news, len(c.history))
	}
}

// News returns the operators that have ended since the last call.
func (c *Controller) News() []Record {
	fresh := c.history[len(c.history)-c.news:]
	c.news = 0
	return records(fresh)
}

// find returns the index of a region's operator in c.running, or where to insert it.
func (c *Controller) find(region uint64) (at int, found bool) {
	return slices.BinarySearchFunc(c.running, region, func(o *Operator, region uint64) int {
		return cmp.Compare(o.Region, region)
	})
}

// Held reports whether an operator holds a region.
func (c *Controller) Held(region uint64) bool { return c.holds[region] != nil }

// Merging reports whether a region is in a merge, as source or target.
func (c *Controller) Merging(region uint64) bool {
	o := c.holds[region]
	return o != nil && o.Also != 0
}

// Find returns the newest operator of a region, running or ended.
func (c *Controller) Find(region uint64) (Record, error) {
	if o := c.holds[region]; o != nil {
		return o.record(), nil
	}
	for _, o := range slices.Backward(c.history) {
		if slices.Contains(o.regions(), region) {
			return o.record(), nil
		}
	}
	return Record{}, &NotFound{Region: region}
}

// Running returns the running operators, ordered by region id.
func (c *Controller) Running() []Record { return records(c.running) }

// Ended returns the recently ended operators, oldest first.
func (c *Controller) Ended() []Record { return records(c.history) }

func records(list []*Operator) []Record {
	shown := make([]Record, len(list))
	for i, o := range list {
		shown[i] = o.record()
	}
	return shown
}
