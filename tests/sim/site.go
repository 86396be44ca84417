package sim

import "time"

// Site is a network with machines on it, on which faults happen.
type Site struct {
	World    *World
	Network  *Network
	Machines []*Machine // Machines[i].ID is i+1

	// Disturb is told of the faults that mean something to tenants only, and of
	// their ends.
	Disturb func(f Fault, over bool)

	// Leader is a machine that leads something, 0 if none does; seed chooses.
	Leader func(seed uint64) int

	Faults [kinds]uint64 // that happened, by kind
	healed bool
}

// NewSite has machines whose tickers fire every tick of their clocks. They are off.
func NewSite(w *World, machines int, tick time.Duration, swarm Swarm) *Site {
	s := &Site{World: w, Network: newNetwork(w, machines, swarm.Weather), Disturb: func(Fault, bool) {}, Leader: func(uint64) int { return 0 }}
	for id := 1; id <= machines; id++ {
		m := newMachine(w, id, tick)
		m.LatePerMille = swarm.LateTicksPerMille
		s.Machines = append(s.Machines, m)
	}
	return s
}

// Machine is the machine with that id.
func (s *Site) Machine(id int) *Machine { return s.Machines[id-1] }

// Schedule has the faults of a plan happen.
func (s *Site) Schedule(plan Plan) {
	for _, f := range plan {
		s.World.At(f.At, func() { s.begin(f) })
	}
}

// Heal ends all faults: every machine runs, every link is whole, every disk is
// fast. Clocks keep their rates.
func (s *Site) Heal() {
	s.World.Remarkf(0, "everything heals")
	s.healed = true
	s.Network.heal()
	for _, m := range s.Machines {
		m.heal()
	}
}

// lasting begins a fault now and ends it later, unless Heal did.
func (s *Site) lasting(f Fault, begin, end func()) {
	begin()
	s.World.After(f.For, func() {
		if !s.healed {
			s.World.Remarkf(0, "over: %v", f)
			end()
		}
	})
}

func (s *Site) begin(f Fault) {
	if s.healed {
		return
	}
	f = s.aim(f)
	s.World.Remarkf(0, "fault: %v", f)
	s.World.Note(uint64(f.Kind), f.Seed)
	s.Faults[f.Kind]++
	m, n := s.Machine(f.Machine), s.Network
	switch f.Kind {
	case PowerCut:
		m.stop(true, f.For)
	case KillProcess:
		m.stop(false, f.For)
	case PowerAtEffect:
		m.doom = doom{effects: f.Amount, power: true, down: f.For}
	case KillAtEffect:
		m.doom = doom{effects: f.Amount, down: f.For}
	case PowerAtChange:
		m.Disk.CutAt(m.Disk.Changes() + uint64(f.Amount))
	case Pause:
		s.lasting(f, m.pause, m.resume)
	case SlowDisk:
		s.lasting(f, func() { m.slowDisk++ }, func() { m.slowDisk-- })
	case StuckDisk:
		m.stuck = max(m.stuck, s.World.now+f.For)
	case Skew:
		m.Clock.SetRate(int64(f.Amount))
	case LateTicks:
		s.lasting(f, func() { m.lateTicks++ }, func() { m.lateTicks-- })
	case Isolate:
		s.cutSet(f, 1<<f.Machine)
	case CutOneWay:
		s.lasting(f, func() { n.cut(f.Machine, f.Other) }, func() { n.mend(f.Machine, f.Other) })
	case CutPair:
		s.lasting(f, func() { n.cut(f.Machine, f.Other); n.cut(f.Other, f.Machine) },
			func() { n.mend(f.Machine, f.Other); n.mend(f.Other, f.Machine) })
	case Split:
		s.cutSet(f, f.Set)
	case Clog:
		s.lasting(f, func() { n.clog(f.Machine, f.Other) }, func() { n.release(f.Machine, f.Other) })
	case Storm:
		s.lasting(f, func() { n.storms++ }, func() { n.storms-- })
	default:
		s.lasting(f, func() { s.Disturb(f, false) }, func() { s.Disturb(f, true) })
	}
}

// aim gives an aimed fault its machine.
func (s *Site) aim(f Fault) Fault {
	if !f.Aimed {
		return f
	}
	f.Aimed = false
	if leader := s.Leader(f.Seed); leader != 0 {
		f.Machine = leader
		f.Set |= 1 << leader
	}
	if f.Other == f.Machine {
		f.Other = 1 + f.Machine%len(s.Machines)
	}
	return f
}

// cutSet cuts all links between the machines of a set and the others.
func (s *Site) cutSet(f Fault, set uint64) {
	each := func(do func(from, to int)) func() {
		return func() {
			for _, a := range s.Machines {
				for _, b := range s.Machines {
					if set>>a.ID&1 != set>>b.ID&1 {
						do(a.ID, b.ID)
					}
				}
			}
		}
	}
	s.lasting(f, each(s.Network.cut), each(s.Network.mend))
}
