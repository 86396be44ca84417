//go:build unix

package cluster

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// A fault is done to the cluster and taken back.
type fault struct {
	name  string
	begin func() error
	end   func() error
}

// storm draws faults.
type storm struct {
	*stage
	seen map[string]int
	busy map[*process.Role]bool // its process is the matter of a fault of this round
}

// A maker makes a fault, for the store i if it needs one. It returns no functions if another
// fault of the round has the same process.
type maker func(i int) (what string, begin, end func() error)

// round has the given faults and one to three drawn ones at a time, and takes them back. It
// returns their names.
func (s *storm) round(given ...maker) (names []string, err error) {
	s.busy = map[*process.Role]bool{}
	var faults []fault
	for range 1 + s.rand.IntN(3) {
		given = append(given, s.draw())
	}
	for _, build := range given {
		var f fault
		if f.name, f.begin, f.end = build(s.rand.IntN(len(s.Stores))); f.begin == nil {
			continue
		}
		names = append(names, f.name)
		faults = append(faults, f)
		if err := f.begin(); err != nil {
			return names, fmt.Errorf("%s: %w", f.name, err)
		}
		s.pause(0, time.Second)
	}
	s.pause(200*time.Millisecond, 3*time.Second)
	for _, f := range faults {
		if err := f.end(); err != nil {
			return names, fmt.Errorf("end of %s: %w", f.name, err)
		}
		s.pause(0, 300*time.Millisecond)
	}
	return names, nil
}

// pause lets a drawn time pass. It is the length of a fault and no wait for anything.
func (s *storm) pause(least, most time.Duration) {
	time.Sleep(least + time.Duration(s.rand.Int64N(int64(most-least)))) //sleep: how long a fault lasts
}

// draw chooses a kind of fault.
func (s *storm) draw() maker {
	kinds := []struct {
		name   string
		weight int
		make   maker
	}{
		{"kill", 25, s.kill},
		{"stop", 20, s.suspend},
		{"hold a link", 10, s.holdLink},
		{"break a link", 10, s.breakLink},
		{"isolate", 10, s.isolate},
		{"mute", 7, s.mute},
		{"deafen", 7, s.deafen},
		{"part", 8, s.part},
		{"no scheduler for one", 5, s.orphan},
		{"kill the scheduler", 5, s.beheaded},
	}
	total := 0
	for _, k := range kinds {
		total += k.weight
	}
	roll := s.rand.IntN(total)
	for _, k := range kinds {
		if roll -= k.weight; roll < 0 {
			s.seen[k.name]++
			return k.make
		}
	}
	panic("a roll beyond all weights")
}

func nothing() error { return nil }

// take says whether a fault may have the process of a role for this round.
func (s *storm) take(r *process.Role) bool {
	if s.busy[r] {
		return false
	}
	s.busy[r] = true
	return true
}

func (s *storm) kill(i int) (what string, begin, end func() error) {
	return s.killRole(s.Stores[i])
}

func (s *storm) beheaded(int) (what string, begin, end func() error) {
	return s.killRole(s.Scheduler)
}

func (s *storm) killRole(r *process.Role) (what string, begin, end func() error) {
	if !s.take(r) {
		return "", nil, nil
	}
	return "kill " + r.Name, func() error { return r.Kill() }, func() error { return r.Restart() }
}

func (s *storm) suspend(i int) (what string, begin, end func() error) {
	return s.suspendRole(s.Stores[i])
}

func (s *storm) suspendRole(r *process.Role) (what string, begin, end func() error) {
	if !s.take(r) {
		return "", nil, nil
	}
	return "stop " + r.Name, func() error { return r.Pause() }, func() error { return r.Resume() }
}

// held holds links until the end.
func held(links []*process.Link) (begin, end func() error) {
	return each(links, (*process.Link).Hold), each(links, (*process.Link).Heal)
}

func each(links []*process.Link, do func(*process.Link)) func() error {
	return func() error {
		for _, l := range links {
			do(l)
		}
		return nil
	}
}

// pair draws a link that begins at i.
func (s *storm) pair(i int) (what string, links []*process.Link) {
	j := (i + 1 + s.rand.IntN(len(s.Stores)-1)) % len(s.Stores)
	return fmt.Sprintf("the link %d-%d", i+1, j+1), []*process.Link{s.Network.Link(i, j)}
}

func (s *storm) holdLink(i int) (what string, begin, end func() error) {
	which, links := s.pair(i)
	begin, end = held(links)
	return "hold " + which, begin, end
}

func (s *storm) breakLink(i int) (what string, begin, end func() error) {
	which, links := s.pair(i)
	return "break " + which, each(links, (*process.Link).Break), each(links, (*process.Link).Heal)
}

// from are the links that begin at i, to those that end there.
func (s *storm) from(i int) (links []*process.Link) {
	for j := range s.Stores {
		if j != i {
			links = append(links, s.Network.Link(i, j))
		}
	}
	return links
}

func (s *storm) to(i int) (links []*process.Link) {
	for j := range s.Stores {
		if j != i {
			links = append(links, s.Network.Link(j, i))
		}
	}
	return links
}

func (s *storm) mute(i int) (what string, begin, end func() error) {
	begin, end = held(s.from(i))
	return fmt.Sprintf("mute %d", i+1), begin, end
}

func (s *storm) deafen(i int) (what string, begin, end func() error) {
	begin, end = held(s.to(i))
	return fmt.Sprintf("deafen %d", i+1), begin, end
}

func (s *storm) isolate(i int) (what string, begin, end func() error) {
	begin, end = held(append(s.from(i), s.to(i)...))
	return fmt.Sprintf("isolate %d", i+1), begin, end
}

// part has two stores that hear each other and nobody else.
func (s *storm) part(i int) (what string, begin, end func() error) {
	j := (i + 1 + s.rand.IntN(len(s.Stores)-1)) % len(s.Stores)
	var links []*process.Link
	for k := range s.Stores {
		for _, l := range []int{i, j} {
			if k != i && k != j {
				links = append(links, s.Network.Link(k, l), s.Network.Link(l, k))
			}
		}
	}
	begin, end = held(links)
	return fmt.Sprintf("part %d and %d from the others", i+1, j+1), begin, end
}

func (s *storm) orphan(i int) (what string, begin, end func() error) {
	begin, end = held([]*process.Link{s.Network.ToScheduler(i)})
	return fmt.Sprintf("no scheduler for %d", i+1), begin, end
}
