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

// requireLevel compares the last third of a time with the one before. The first is for the caches to
// fill. Disk and memory rise and fall with compactions and collections, so it takes their peaks.
func (l *usageLog) requireLevel(t *testing.T, quiet time.Duration) {
	const tolerance = 1.2
	now := time.Now()
	middle, end := l.summary(now.Add(-quiet*2/3), now.Add(-quiet/3)), l.summary(now.Add(-quiet/3), now)
	t.Logf("the thirds of the quiet time:\n%s\n%s\n%s", l.summary(now.Add(-quiet), now.Add(-quiet*2/3)), middle, end)

	assert.Less(t, end.disk, middle.disk*tolerance, "the disks keep filling")
	assert.Less(t, end.memory, middle.memory*tolerance, "the memory keeps growing")
	assert.Less(t, end.cores, middle.cores*tolerance, "the CPU keeps growing")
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
