package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/flotillakv/flotilla/tests/process"
)

const (
	commandRole = "command" // such as `flotilla restore`, which is expected to end

	sampleEvery  = 200 * time.Millisecond
	restartDelay = time.Second
)

// A supervisor meters the processes of one cluster, and restarts those that end, as systemd would.
// The CPU of a process still counts after the kernel has killed it.
type supervisor struct {
	mu      sync.Mutex
	servers []*supervised
	cpu     map[string]float64 // seconds by role, since the start
	dirtied float64            // bytes of file pages that all processes have changed
	peaks   map[string]float64 // bytes of anonymous memory by role, of its largest process
	deaths  map[string]int     // by the name of the process and the cause

	stop    chan struct{}
	stopped sync.WaitGroup
}

type supervised struct {
	*process.Process
	role    string
	endedAt time.Time

	// The last sample.
	cpu, dirtied, memory float64
}

func newSupervisor() *supervisor {
	s := &supervisor{
		cpu: map[string]float64{}, peaks: map[string]float64{}, deaths: map[string]int{}, stop: make(chan struct{}),
	}
	s.stopped.Go(func() {
		for {
			select {
			case <-s.stop:
				return
			case <-time.After(sampleEvery):
				s.tick()
			}
		}
	})
	return s
}

// adopt takes over a process, whose name begins with its role, as "store-1" does.
func (s *supervisor) adopt(p *process.Process) {
	s.mu.Lock()
	defer s.mu.Unlock()

	role, _, _ := strings.Cut(p.Name, "-")
	s.servers = append(s.servers, &supervised{Process: p, role: role})
}

func (s *supervisor) start(c process.Command) (*process.Process, error) {
	p, err := process.Start(c)
	if err == nil {
		s.adopt(p)
	}
	return p, err
}

func (s *supervisor) tick() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.sample()
	for _, p := range s.servers {
		if p.role == commandRole || !p.hasEnded() {
			continue
		}

		if p.endedAt.IsZero() {
			p.endedAt = time.Now()
			s.deaths[p.causeOfDeath()]++
		} else if time.Since(p.endedAt) >= restartDelay {
			if err := p.restart(); err != nil {
				fmt.Fprintln(os.Stderr, "bench:", err) // the next tick tries again
			}
		}
	}
}

// sample adds what each process has used since its last sample. The caller holds mu.
func (s *supervisor) sample() {
	for _, p := range s.servers {
		p.memory = 0
		if p.hasEnded() {
			continue
		}

		cpu, cpuErr := preciseCPU(p.PID())
		dirtied, diskErr := p.DirtiedBytes()
		memory, memoryErr := p.AnonymousMemory()
		if errors.Join(cpuErr, diskErr, memoryErr) != nil {
			continue // the process is ending
		}

		s.cpu[p.role] += cpu - p.cpu
		s.dirtied += float64(dirtied) - p.dirtied
		p.cpu, p.dirtied, p.memory = cpu, float64(dirtied), float64(memory)
		s.peaks[p.role] = max(s.peaks[p.role], p.memory)
	}
}

// preciseCPU returns the seconds on the CPU clock of a process. [process.CPU] counts in steps of
// 10 ms, which is more than a short request takes.
func preciseCPU(pid int) (float64, error) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &t) // what clock_getcpuclockid returns on Linux
	return time.Duration(t.Nano()).Seconds(), err
}

// consumption is what a cluster has used. [supervisor] describes the fields.
type consumption struct {
	cpu, peaks map[string]float64
	memory     map[string]float64 // bytes of anonymous memory by role, of all its processes
	dirtied    float64
}

// read returns the present consumption, with the peaks since the previous call.
func (s *supervisor) read() consumption {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.sample()
	c := consumption{cpu: maps.Clone(s.cpu), peaks: s.peaks, memory: map[string]float64{}, dirtied: s.dirtied}
	s.peaks = map[string]float64{}
	for _, p := range s.servers {
		c.memory[p.role] += p.memory
	}
	return c
}

// readDeaths returns how often processes have ended without being asked to.
func (s *supervisor) readDeaths() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.deaths)
}

// crashAll kills all processes and starts them again. It returns the moment between the two steps.
func (s *supervisor) crashAll() (dead time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, p := range s.servers {
		err = errors.Join(err, p.Kill())
	}
	dead = time.Now()
	for _, p := range s.servers {
		err = errors.Join(err, p.restart())
	}
	return dead, err
}

// remove kills the processes with these names, and does not restart them.
func (s *supervisor) remove(names ...string) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.servers = slices.DeleteFunc(s.servers, func(p *supervised) bool {
		named := slices.Contains(names, p.Name)
		if named {
			err = errors.Join(err, p.Kill())
		}
		return named
	})
	return err
}

func (s *supervisor) close() (err error) {
	close(s.stop)
	s.stopped.Wait()
	for _, p := range s.servers {
		err = errors.Join(err, p.Kill())
	}
	return err
}

func (p *supervised) hasEnded() bool {
	select {
	case <-p.Ended():
		return true
	default:
		return false
	}
}

func (p *supervised) causeOfDeath() string {
	if code := p.ExitCode(); code >= 0 {
		fmt.Fprintf(os.Stderr, "bench: the log of %s ends with:\n%s\n", p.Name, p.Tail(10))
		return fmt.Sprintf("%s has exited with code %d", p.Name, code)
	}
	return p.Name + " was killed"
}

func (p *supervised) restart() error {
	again, err := p.Again()
	if err == nil {
		*p = supervised{Process: again, role: p.role}
	}
	return err
}
