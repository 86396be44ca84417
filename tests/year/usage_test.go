//go:build linux

package year

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// usage is what the services of all hosts take together.
type usage struct {
	at           time.Time
	disk, memory float64 // in MiB
	cores        float64 // since the sample before
}

func (u usage) String() string {
	return fmt.Sprintf("%.0f MiB of disk, %.0f MiB of memory, %.2f cores", u.disk, u.memory, u.cores)
}

type usageLog struct {
	*site
	*crew
	cpu map[int]time.Duration // by process, at the last sample

	mu      sync.Mutex
	samples []usage
}

func startUsageLog(s *site) *usageLog {
	l := &usageLog{site: s, crew: newCrew(s.t), samples: []usage{{at: time.Now()}}}
	l.repeat("usage", 5*time.Second, l.sample)
	return l
}

func (l *usageLog) last() usage {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.samples[len(l.samples)-1]
}

// sample skips the files and processes that end while it looks at them.
func (l *usageLog) sample(context.Context) error {
	u, cpu := usage{at: time.Now()}, map[int]time.Duration{}
	for _, host := range l.presentHosts() {
		for _, role := range []string{"scheduler", "store", "backup-state"} {
			u.disk += mebibytesIn(filepath.Join("/disks", host, role))
		}
	}

	for _, pid := range services() {
		used, cpuErr := process.CPU(pid)
		memory, memoryErr := process.AnonymousMemory(pid)
		if errors.Join(cpuErr, memoryErr) == nil {
			cpu[pid] = used
			u.cores += (used - l.cpu[pid]).Seconds() / u.at.Sub(l.last().at).Seconds()
			u.memory += float64(memory) / (1 << 20)
		}
	}
	l.cpu = cpu
	record("usage", u.at, "%s", u)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.samples = append(l.samples, u)
	return nil
}

func mebibytesIn(dir string) (total float64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			total += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / (1 << 20)
		}
		return nil
	})
	return total
}

// services returns the processes of the hosts, which the workstation sees too. Its own commands are root's.
func services() (pids []int) {
	names, _ := filepath.Glob("/proc/[0-9]*/comm") // the pattern is valid
	for _, name := range names {
		comm, _ := os.ReadFile(name)
		info, err := os.Stat(filepath.Dir(name))
		if err == nil && string(comm) == "flotilla\n" && info.Sys().(*syscall.Stat_t).Uid != 0 {
			pid, _ := strconv.Atoi(info.Name())
			pids = append(pids, pid)
		}
	}
	return pids
}

// requireLevel compares the peaks of the first and the last third of a time, because disk and memory
// rise and fall with compactions and collections. written is the MiB that the hosts have stored in all
// that time. A cluster that kept one copy of them would grow by two thirds of that, and one that
// collected nothing by several times as much.
func (l *usageLog) requireLevel(t *testing.T, quiet time.Duration, written float64) {
	var thirds [3]usage
	for i, from := 0, time.Now().Add(-quiet); i < len(thirds); i, from = i+1, from.Add(quiet/3) {
		thirds[i] = l.summary(from, from.Add(quiet/3))
		t.Logf("third %d of the quiet time: %s", i+1, thirds[i])
	}

	first, last := thirds[0], thirds[2]
	assert.Less(t, last.disk-first.disk, written*2/3, "the disks keep filling")
	assert.Less(t, last.memory-first.memory, written*2/3, "the memory keeps growing")
	assert.Less(t, last.cores, first.cores*1.2, "the CPU keeps growing")
}

func (l *usageLog) summary(from, to time.Time) (s usage) {
	l.mu.Lock()
	defer l.mu.Unlock()

	var cores []float64
	for _, u := range l.samples {
		if u.at.After(from) && u.at.Before(to) {
			s.disk, s.memory, cores = max(s.disk, u.disk), max(s.memory, u.memory), append(cores, u.cores)
		}
	}
	s.cores = measure.Median(cores)
	return s
}
