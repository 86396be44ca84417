package sim

import (
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// Purposes of random streams of the kernel; those of tenants begin at TenantPurpose.
const (
	forOptions = 1 + iota
	forPlan
	forLink
	forMachine
	forDisk

	TenantPurpose = 100
)

// Program is what runs on a machine in one life.
type Program interface {
	// Tick is the ticker of the program.
	Tick()
	// Dying: the process ends now. What it has under way may still reach the
	// disk, all of it or a part, as r says; the disk itself ends afterwards.
	Dying(r *rand.Rand)
}

// Machine is a disk, a clock, and a process that runs a Program.
type Machine struct {
	ID    int // from 1
	Clock Clock
	Disk  *disk.Disk

	// LatePerMille of the ticks are taken up to three intervals late.
	LatePerMille int
	// CatchesUp has ticks that were late be followed by others too soon.
	CatchesUp bool

	// Absent keeps Start from starting the machine: it has not arrived yet, or is gone permanently.
	Absent bool

	// Boot starts a program from what the disk holds. It returns nil when the
	// machine died while it started.
	Boot func(*Machine) Program

	world   *World
	rand    *rand.Rand
	tick    time.Duration
	program Program
	life    uint64 // number of the current or last one
	up      bool

	pauses  int      // under way; the process stands still while there are any
	waiting []func() // what arrived meanwhile
	ticked  bool     // a tick has fired and was not taken

	doom      doom
	lateTicks int // faults under way that delay ticks
	slowDisk  int // faults under way that slow the disk
	stuck     time.Duration
}

// doom is an end that is decided and has not come yet.
type doom struct {
	effects int // to go; 0: none is decided
	power   bool
	down    time.Duration
}

func newMachine(w *World, id int, tick time.Duration) *Machine {
	r := w.Rand(forMachine, uint64(id))
	return &Machine{ID: id, world: w, rand: r, tick: tick, Clock: DrawClock(w, r), Disk: disk.New(Mix(w.seed, forDisk, uint64(id)))}
}

// drawRate draws the rate of a clock, often one that is as wrong as clocks may be.
func drawRate(r *rand.Rand) int64 {
	switch r.IntN(4) {
	case 0:
		return 1000 - DriftPerMille
	case 1:
		return 1000 + DriftPerMille
	}
	return 1000 - DriftPerMille + r.Int64N(2*DriftPerMille+1)
}

// Up reports whether a process runs, be it paused.
func (m *Machine) Up() bool { return m.up }

// Paused reports whether the process stands still.
func (m *Machine) Paused() bool { return m.pauses > 0 }

// Life is the number of the current or last process, from 1.
func (m *Machine) Life() uint64 { return m.life }

// Start starts the process unless it runs.
func (m *Machine) Start() {
	if m.up || m.Absent {
		return
	}
	m.life++
	m.up = true
	m.world.Sayf("machine %d starts", m.ID)
	m.world.Observer.Running(m.ID, true)
	life := m.life
	program := m.Boot(m)
	if program == nil || !m.up || m.life != life {
		return
	}
	m.program = program
	m.scheduleTick(m.Clock.Now() + time.Duration(m.rand.Int64N(int64(m.tick))))
}

// Do has something happen in the process: now if it runs, later if it is paused,
// and never if it ends before.
func (m *Machine) Do(f func()) {
	switch {
	case !m.up:
	case m.pauses > 0:
		m.waiting = append(m.waiting, f)
	default:
		f()
	}
}

// After is a timer of the process, by the true time.
func (m *Machine) After(d time.Duration, f func()) {
	life := m.life
	m.world.After(d, func() {
		if m.life == life {
			m.Do(f)
		}
	})
}

// Effect is asked before every effect of the process: the end may come before
// any of them. When it says no, the process is no more.
func (m *Machine) Effect() bool {
	if m.doom.effects > 0 {
		if m.doom.effects--; m.doom.effects == 0 {
			m.stop(m.doom.power, m.doom.down)
		}
	}
	return m.up
}

// Fail ends the process because its disk has failed.
func (m *Machine) Fail() { m.stop(true, between(m.rand, 0, time.Second)) }

// TurnOff ends the process and cuts the power, until Start.
func (m *Machine) TurnOff() {
	const forGood = 1000 * time.Hour
	m.stop(true, forGood)
}

// stop ends the process, and with it the power if so wanted, for a while.
func (m *Machine) stop(power bool, down time.Duration) {
	if !m.up {
		return
	}
	m.world.Sayf("machine %d dies (power: %v), back in %v", m.ID, power, down)
	m.world.Observer.Running(m.ID, false)
	if m.program != nil {
		m.program.Dying(m.rand)
	}
	m.up, m.program, m.doom = false, nil, doom{}
	m.waiting, m.ticked = nil, false
	if power {
		m.Disk.Crash(m.rand.Uint64())
	} else {
		m.Disk.Kill()
	}
	m.world.After(down, m.Start)
}

// scheduleTick has the timer of the ticks fire when the clock shows a time. It
// starts again when its tick is taken, so that two ticks are never closer than an
// interval. With CatchesUp it goes by its own beat, as a ticker of Go does, which
// holds one tick and drops the others.
func (m *Machine) scheduleTick(at time.Duration) {
	life := m.life
	m.world.At(m.Clock.True(at), func() {
		switch {
		case m.life != life || !m.up:
		case m.Clock.Now() < at: // the rate has changed
			m.scheduleTick(at)
		default:
			if m.CatchesUp {
				m.scheduleTick(at + m.tick)
			}
			m.fire()
		}
	})
}

// fire has a tick taken: now, or when the process comes to it.
func (m *Machine) fire() {
	if m.ticked {
		return
	}
	m.ticked = true
	take := func() {
		m.ticked = false
		if !m.CatchesUp {
			m.scheduleTick(m.Clock.Now() + m.tick)
		}
		m.program.Tick()
	}
	late := m.LatePerMille
	if m.lateTicks > 0 {
		late = max(late, 300)
	}
	if m.rand.IntN(1000) < late {
		m.After(time.Duration(m.rand.Int64N(int64(3*m.tick))), take)
		return
	}
	m.Do(take)
}

func (m *Machine) pause() {
	m.pauses++
	m.world.Remarkf(m.ID, "machine %d stands still", m.ID)
}

func (m *Machine) resume() {
	if m.pauses--; m.pauses > 0 {
		return
	}
	m.world.Remarkf(m.ID, "machine %d goes on", m.ID)
	waiting := m.waiting
	m.waiting = nil
	for _, f := range waiting {
		m.After(0, f)
	}
}

// SyncTime draws how long the next sync takes.
func (m *Machine) SyncTime() time.Duration {
	d := between(m.rand, 50*time.Microsecond, 2*time.Millisecond)
	if m.slowDisk > 0 {
		d += between(m.rand, 0, 200*time.Millisecond)
	}
	if m.stuck > m.world.now {
		d += m.stuck - m.world.now
	}
	return d
}

// heal ends everything that is wrong with the machine, and starts it.
func (m *Machine) heal() {
	m.Disk.CutAt(0)
	m.doom, m.lateTicks, m.slowDisk, m.stuck = doom{}, 0, 0, 0
	if m.pauses > 0 {
		m.pauses = 1
		m.resume()
	}
	m.Start()
}
