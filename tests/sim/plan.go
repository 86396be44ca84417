package sim

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Kind of a fault.
type Kind uint8

// The kinds. Those behind Storm mean something to tenants only.
const (
	PowerCut      Kind = iota // the machine is off at once; what was not synced is kept, lost or torn
	KillProcess               // the process ends at once; what it wrote stays in the page cache
	PowerAtEffect             // the power goes before the process's Amount-th effect from now
	KillAtEffect              // the process ends before its Amount-th effect from now
	PowerAtChange             // the power goes during the disk's Amount-th change from now
	Pause                     // the process stands still
	SlowDisk                  // syncs take up to a fifth of a second
	StuckDisk                 // no sync ends for a while
	Skew                      // the clock runs at another rate, Amount per mille of the true one
	LateTicks                 // some ticks come up to three intervals late
	Isolate                   // nothing goes in or out
	CutOneWay                 // what Machine sends does not reach Other
	CutPair                   // Machine and Other do not hear each other, all else is well
	Split                     // the machines of Set, and the others, hear only each other
	Clog                      // what Machine sends to Other waits, and comes in another order
	Storm                     // all links lose, repeat and delay a good part

	SlowApply   // what is committed is not applied for a while
	Campaign    // a replica stands for election at once
	Compact     // logs are cut as far as a replica may
	Transfer    // leadership is transferred
	Reconfigure // the membership changes

	KillMember  // a member of the scheduler ends at once
	PauseMember // it stands still
	CutMember   // it does not reach the metadata store
	Resign      // it ends its term
	StepClock   // its wall clock steps
	LoseAnswers // many requests to the metadata store are lost, unanswered or late
	kinds
)

var kindNames = [kinds]string{"power cut", "kill", "power cut at effect", "kill at effect", "power cut at change",
	"pause", "slow disk", "stuck disk", "skew", "late ticks", "isolate", "cut one way", "cut pair", "split", "clog", "storm",
	"slow apply", "campaign", "compact", "transfer", "reconfigure",
	"kill member", "pause member", "cut member", "resign", "step clock", "lose answers"}

func (k Kind) String() string { return kindNames[k] }

// Fault is one thing that goes wrong.
type Fault struct {
	Kind           Kind
	At, For        time.Duration
	Machine, Other int    // from 1
	Aimed          bool   // at the leader of a group, if there is one, instead of at Machine
	Set            uint64 // of machines, by bit
	Amount         int
	Seed           uint64 // of the draws of a tenant
}

func (f Fault) String() string {
	s := fmt.Sprintf("%v %v: machine %d", f.At.Round(time.Microsecond), f.Kind, f.Machine)
	if f.Aimed {
		s = fmt.Sprintf("%v %v: a leader", f.At.Round(time.Microsecond), f.Kind)
	}
	switch f.Kind {
	case CutOneWay, CutPair, Clog:
		s += fmt.Sprintf(" to %d", f.Other)
	case Split:
		s = fmt.Sprintf("%v %v: machines %v from the others", f.At.Round(time.Microsecond), f.Kind, machinesOf(f.Set))
	case Storm, KillMember, PauseMember, CutMember, Resign, StepClock, LoseAnswers:
		s = fmt.Sprintf("%v %v", f.At.Round(time.Microsecond), f.Kind)
	case PowerAtEffect, KillAtEffect, PowerAtChange, Skew:
		s += fmt.Sprintf(" (%d)", f.Amount)
	}
	return s + fmt.Sprintf(" for %v", f.For.Round(time.Microsecond))
}

func machinesOf(set uint64) (ids []int) {
	for ; set != 0; set &= set - 1 {
		ids = append(ids, bits.TrailingZeros64(set))
	}
	return ids
}

// Plan is the faults of a run, in the order of their times.
type Plan []Fault

// only is the part of a plan with these places; all of it if keep is nil.
func (p Plan) only(keep []int) Plan {
	if keep == nil {
		return p
	}
	var kept Plan
	for _, i := range keep {
		if i < len(p) {
			kept = append(kept, p[i])
		}
	}
	return kept
}

// Swarm is the part of all that can go wrong which goes wrong in a run. Each seed
// draws another: what never happens in a run leaves room for the rest to come
// together.
type Swarm struct {
	Kinds   []Kind
	Gap     time.Duration // between two faults, on average
	Longest time.Duration // that a fault lasts
	Weather Weather

	// LateTicksPerMille come late all the time.
	LateTicksPerMille int
	// AimedPerMille of the faults hit a leader.
	AimedPerMille int
	// CompanyPerMille is the chance of a fault that others happen while it lasts.
	CompanyPerMille int
}

// drawSwarm takes every kind with a chance of its own.
func drawSwarm(r *rand.Rand, from []Kind) Swarm {
	var s Swarm
	density := 200 + r.IntN(600)
	for len(s.Kinds) < min(2, len(from)) {
		s.Kinds = nil
		for _, k := range from {
			if r.IntN(1000) < density {
				s.Kinds = append(s.Kinds, k)
			}
		}
	}
	s.Gap = skewed(r, 80*time.Millisecond, 4*time.Second)
	s.Longest = skewed(r, 500*time.Millisecond, 15*time.Second)
	s.Gap = max(s.Gap, s.Longest/20) // or nothing would ever work
	s.AimedPerMille = r.IntN(800)
	if r.IntN(2) == 0 {
		s.LateTicksPerMille = r.IntN(300)
	}
	if r.IntN(2) == 0 {
		s.CompanyPerMille = r.IntN(500)
	}
	s.Weather = Weather{MinDelay: 100 * time.Microsecond, MaxDelay: skewed(r, time.Millisecond, 60*time.Millisecond)}
	if r.IntN(2) == 0 {
		s.Weather.TailPerMille, s.Weather.TailDelay = r.IntN(50), skewed(r, 50*time.Millisecond, 5*time.Second)
	}
	if r.IntN(2) == 0 {
		s.Weather.LossPerMille = r.IntN(60)
	}
	if r.IntN(2) == 0 {
		s.Weather.RepeatPerMille = r.IntN(60)
	}
	return s
}

func (s Swarm) String() string {
	names := make([]string, len(s.Kinds))
	for i, k := range s.Kinds {
		names[i] = k.String()
	}
	return fmt.Sprintf("every %v, up to %v, %d per mille aimed: %s; %d per mille of ticks late; weather %+v",
		s.Gap.Round(time.Millisecond), s.Longest.Round(time.Millisecond), s.AimedPerMille, strings.Join(names, ", "), s.LateTicksPerMille, s.Weather)
}

// drawPlan draws the faults of a run. A fault may have company: short ones while it
// lasts, since most of what is wrong with a protocol shows when two
// things go wrong together.
func (s Swarm) drawPlan(r *rand.Rand, machines int, length time.Duration) (p Plan) {
	at := time.Duration(0)
	for {
		at += time.Duration(r.ExpFloat64() * float64(s.Gap))
		if at >= length {
			slices.SortStableFunc(p, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
			return p
		}
		f := s.drawFault(r, machines)
		f.At = at
		p = append(p, f)
		if r.IntN(1000) < s.CompanyPerMille {
			p = append(p, s.drawCompany(r, f, machines, length)...)
		}
	}
}

// drawCompany draws short faults of one kind that happen while another lasts.
func (s Swarm) drawCompany(r *rand.Rand, f Fault, machines int, length time.Duration) (company []Fault) {
	kind := s.Kinds[r.IntN(len(s.Kinds))]
	for range 1 + r.IntN(8) {
		c := s.drawFault(r, machines)
		c.Kind, c.Amount = kind, s.drawAmount(r, kind)
		c.At = min(f.At+time.Duration(r.Int64N(int64(f.For))), length)
		c.For = skewed(r, time.Millisecond, 100*time.Millisecond)
		company = append(company, c)
	}
	return company
}

// drawFault draws one but for its time.
func (s Swarm) drawFault(r *rand.Rand, machines int) Fault {
	f := Fault{
		Kind: s.Kinds[r.IntN(len(s.Kinds))], For: skewed(r, 2*time.Millisecond, s.Longest),
		Machine: 1 + r.IntN(machines), Other: 1 + r.IntN(machines), Seed: r.Uint64(),
	}
	f.Set = 1 + r.Uint64N(1<<machines-2)
	f.Set <<= 1 // machines are numbered from 1
	f.Aimed = r.IntN(1000) < s.AimedPerMille
	if f.Other == f.Machine {
		f.Other = 1 + f.Machine%machines
	}
	f.Amount = s.drawAmount(r, f.Kind)
	return f
}

func (s Swarm) drawAmount(r *rand.Rand, k Kind) int {
	if k == Skew {
		return int(drawRate(r))
	}
	return 1 + r.IntN(12)
}

// skewed is a duration between low and high, as likely in each power of ten. The
// result is cut to microseconds, which swallows what processors round differently.
func skewed(r *rand.Rand, low, high time.Duration) time.Duration {
	d := float64(low) * math.Pow(float64(high)/float64(low), r.Float64())
	return time.Duration(d).Truncate(time.Microsecond)
}
