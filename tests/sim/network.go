package sim

import (
	"math/rand/v2"
	"time"
)

// Weather is what happens to messages on links that are whole.
type Weather struct {
	MinDelay, MaxDelay time.Duration
	TailPerMille       int // messages that take up to TailDelay
	TailDelay          time.Duration
	LossPerMille       int
	RepeatPerMille     int
}

// Calm is the weather after Heal.
var Calm = Weather{MinDelay: 200 * time.Microsecond, MaxDelay: time.Millisecond}

// Network carries messages between machines, which it numbers from 1. It
// promises nothing: a message arrives never, once or several times, and later
// ones may overtake it.
type Network struct {
	// Deliver hands an arrived message to its machine. Repeated messages are
	// handed over repeatedly: the receiver must not change the bytes.
	Deliver func(from, to int, message []byte)
	// Lost is told of a message that a cut link has swallowed.
	Lost func(from, to int, message []byte)

	world   *World
	weather Weather
	storms  int // under way
	links   [][]link
	healed  int // how often: faults end with it
	Tally   NetworkTally
}

// NetworkTally counts what the network did.
type NetworkTally struct{ Sent, Lost, Cut, Repeated, Late, Clogged uint64 }

// link is one direction between two machines.
type link struct {
	rand  *rand.Rand
	cuts  int // it is whole when this is 0
	clogs int
	held  []packet // while it is clogged
}

// packet is a message under way.
type packet struct {
	data    []byte
	arrived func() // tells the observer; may be nil
}

// storm is the weather during a Storm.
var storm = Weather{MinDelay: 200 * time.Microsecond, MaxDelay: 50 * time.Millisecond,
	TailPerMille: 200, TailDelay: 2 * time.Second, LossPerMille: 300, RepeatPerMille: 100}

func newNetwork(w *World, machines int, weather Weather) *Network {
	n := &Network{world: w, weather: weather, links: make([][]link, machines+1)}
	for from := range n.links {
		n.links[from] = make([]link, machines+1)
		for to := range n.links[from] {
			n.links[from][to].rand = w.Rand(forLink, uint64(from), uint64(to))
		}
	}
	return n
}

// Send begins to carry a message.
func (n *Network) Send(from, to int, message []byte) {
	l, weather := &n.links[from][to], &n.weather
	if n.storms > 0 {
		weather = &storm
	}
	n.Tally.Sent++
	p := packet{message, n.world.Observer.Sent(from, to, message)}
	switch {
	case l.cuts > 0:
		n.Tally.Cut++
		if n.Lost != nil {
			n.Lost(from, to, message)
		}
		return
	case l.rand.IntN(1000) < weather.LossPerMille:
		n.Tally.Lost++
		return
	}
	n.carry(l, from, to, p, weather)
	if l.rand.IntN(1000) < weather.RepeatPerMille {
		n.Tally.Repeated++
		n.carry(l, from, to, p, weather)
	}
}

// Whole reports whether a connection between two machines would go on: for what
// takes many messages, and breaks with the first that is lost.
func (n *Network) Whole(a, b int) bool {
	for _, l := range []*link{&n.links[a][b], &n.links[b][a]} {
		lost := n.weather.LossPerMille
		if n.storms > 0 {
			lost = storm.LossPerMille
		}
		if l.cuts > 0 || l.clogs > 0 || l.rand.IntN(1000) < lost {
			return false
		}
	}
	return true
}

func (n *Network) carry(l *link, from, to int, message packet, weather *Weather) {
	delay := between(l.rand, weather.MinDelay, weather.MaxDelay)
	if l.rand.IntN(1000) < weather.TailPerMille {
		n.Tally.Late++
		delay += between(l.rand, 0, weather.TailDelay)
	}
	n.world.After(delay, func() { n.arrive(from, to, message) })
}

func (n *Network) arrive(from, to int, message packet) {
	if l := &n.links[from][to]; l.clogs > 0 {
		n.Tally.Clogged++
		l.held = append(l.held, message)
		return
	}
	if message.arrived != nil {
		message.arrived()
	}
	n.Deliver(from, to, message.data)
}

// cut swallows what one machine sends to another from now on.
func (n *Network) cut(from, to int) { n.links[from][to].cuts++ }

func (n *Network) mend(from, to int) { n.links[from][to].cuts-- }

// clog holds back what one machine has for another.
func (n *Network) clog(from, to int) { n.links[from][to].clogs++ }

// release lets go what was held back, in another order.
func (n *Network) release(from, to int) {
	l := &n.links[from][to]
	if l.clogs--; l.clogs > 0 {
		return
	}
	held := l.held
	l.held = nil
	l.rand.Shuffle(len(held), func(i, j int) { held[i], held[j] = held[j], held[i] })
	for _, message := range held {
		n.world.After(between(l.rand, 0, time.Millisecond), func() { n.arrive(from, to, message) })
	}
}

// heal makes all links whole and the weather calm. What is under way arrives.
func (n *Network) heal() {
	n.weather, n.storms = Calm, 0
	n.healed++
	for from := range n.links {
		for to := range n.links[from] {
			l := &n.links[from][to]
			l.cuts = 0
			if l.clogs > 0 {
				l.clogs = 1
				n.release(from, to)
			}
		}
	}
}

// between is a duration drawn from [low, high].
func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(high-low)+1))
}
