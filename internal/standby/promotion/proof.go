package promotion

import (
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// ProofLife is how long a run relies on a layer in which the source is demoted. An operator who sees no
// progress may cancel the switch at the source without ending the command.
const ProofLife = 10 * time.Second

// proof finds out whether the source was still demoted after a search began.
type proof struct {
	searching bool
	began     time.Duration // as View.Elapsed
	date      time.Time     // then

	// before is the end of the newest layer once the search has run for ClockDifference, or 0.
	before uint64

	foundAt time.Duration
	final   uint64 // Layer.Final of the layer that was found, or 0
}

// check reports whether a position has the last write of a source that is still demoted. If there is no
// error, a later call may succeed.
func (p *proof) check(v *View, o *Options, at keyspace.Position) (bool, error) {
	newest := v.newest()
	if p.final != 0 && (v.Elapsed-p.foundAt > ProofLife || newest.Final == 0) || !p.searching {
		*p = proof{searching: true, began: v.Elapsed, date: v.Date}
	}

	// Whichever way the date was set meanwhile, a layer must be later than the true beginning.
	began := v.Date.Add(p.began - v.Elapsed)
	if p.date.After(began) {
		began = p.date
	}

	recent, lead := base.Time(newest.At).After(began.Add(o.ClockDifference)), base.Time(newest.At).Sub(v.Date)
	switch {
	case o.Demotion != 0 && o.AllowFuture: // the clocks say nothing, so only the layer's arrival can
		if p.before == 0 && v.Elapsed-p.began >= o.ClockDifference {
			p.before = newest.At
		}
		recent = p.before != 0 && newest.At > p.before
	case lead > o.ClockDifference:
		return false, refuse("correct the clocks, or add "+withoutClocks, "the standby is not promoted, because the source's clock is at least %v "+
			"ahead of the standby's, so a layer from an earlier demotion could pass for a new one", lead.Round(time.Second))
	}
	recent = recent && newest.At >= o.Demotion
	if recent && newest.Final != 0 && p.final == 0 {
		p.final, p.foundAt = newest.Final, v.Elapsed
	}

	switch stopped := v.Standby.Role == keyspace.Promoting; {
	case p.final != 0 && newest.lastWriteIn(at):
		return true, nil
	case v.Standby.Sealed && !newest.lastWriteIn(at):
		return false, refuse("flotilla standby reload, and the same command when the load has ended",
			"the standby is not promoted, because the source has served again since a promotion began to change the standby's keys")
	case stopped && !newest.lastWriteIn(at):
		return false, refuse("flotilla status at the source, and the same command again",
			"the standby is not promoted, because the source has served again, or a layer cannot be applied")
	case v.Elapsed-p.began > o.Patience+o.ClockDifference:
		return false, errNoProof(v, o, newest)
	}
	return false, nil
}

const withoutClocks = "--allow-future and --demotion with the timestamp that the last flotilla standby demote has printed"

func errNoProof(v *View, o *Options, newest Layer) error {
	const text = "the standby is not promoted, because "
	age := v.Date.Sub(base.Time(newest.At)).Round(time.Second)
	switch {
	case v.Backups != nil && v.Backups.Obstacle != "":
		return refuse("the URL of the source's own backups", text+"%s", v.Backups.Obstacle)
	case v.Backups == nil && v.Follower.Problem != "":
		return refuse("the URL of the source's own backups", text+"its follower reports this: %s", v.Follower.Problem)
	case newest.Final == 0:
		return refuse("flotilla standby demote at the source; if that is done, check the source's backup job and the standby's follower",
			text+"the source was not demoted by %s, the last moment that the standby can reach, which is %v ago", show(newest.At), age)
	case newest.At < o.Demotion:
		return refuse("flotilla status in both clusters, for the source's backup job and the standby's follower",
			text+"its last layer ends at %s, before the demotion at %s", show(newest.At), show(o.Demotion))
	}
	return refuse("flotilla status in both clusters; the URL of the source's own backups; or for wrong clocks, "+withoutClocks,
		text+"no layer shows that the source is still demoted: the last one ends at %s, which is %v ago, so the source's backup job or "+
			"the follower has stopped, the files arrive late, or the source's clock is behind", show(newest.At), age)
}
