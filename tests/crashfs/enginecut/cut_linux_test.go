package enginecut

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/crashfs"
)

var (
	cycles = flag.Int("cycles", 10, "power cuts of each engine; 100 is the long form")
	seed   = flag.Uint64("seed", uint64(time.Now().UnixNano()), "of cuts and batches")
)

// engines and what their files ask of a file system. Badger's flush does not sync
// the directory; pebble is held to the letter.
var engines = map[string]crashfs.Names{"badger": crashfs.Ordered, "pebble": crashfs.Strict}

// rig is a mount point on which one disk after the other is mounted.
type rig struct {
	t      *testing.T
	engine string
	dir    string
	disk   *crashfs.Disk
}

func newRig(t *testing.T, engine string) *rig {
	t.Helper()
	if err := crashfs.Available(); err != nil {
		t.Skipf("UNTESTED: durability of the engines: %v", err)
	}
	t.Logf("seed %d (-seed repeats it)", *seed)
	dir, err := os.MkdirTemp("", "flotilla-enginecut-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return &rig{t: t, engine: engine, dir: dir}
}

// process is a child on a mounted disk.
type process struct {
	rig    *rig
	fs     *crashfs.FS
	cmd    *exec.Cmd
	stderr bytes.Buffer
	ended  chan struct{}

	spoke chan struct{} // holds something after every line

	mu   sync.Mutex
	said map[string]int // the last number of each kind of line
}

func (r *rig) start(role string, childSeed uint64, faults func(*crashfs.FS)) *process {
	r.t.Helper()
	fs, err := crashfs.Mount(r.dir, crashfs.Options{Disk: r.disk, Names: engines[r.engine]})
	require.NoError(r.t, err)
	if faults != nil {
		faults(fs)
	}
	return r.run(fs, role, childSeed)
}

// run starts a child on what is mounted.
func (r *rig) run(fs *crashfs.FS, role string, childSeed uint64) *process {
	r.t.Helper()
	p := &process{rig: r, fs: fs, ended: make(chan struct{}), spoke: make(chan struct{}, 1), said: map[string]int{}}
	p.cmd = exec.Command(os.Args[0])
	p.cmd.Env = append(os.Environ(),
		envRole+"="+role,
		envEngine+"="+r.engine,
		envDir+"="+filepath.Join(r.dir, "engine"),
		fmt.Sprintf("%s=%d", envSeed, childSeed))
	p.cmd.Stderr = &p.stderr
	out, err := p.cmd.StdoutPipe()
	require.NoError(r.t, err)
	require.NoError(r.t, p.cmd.Start())
	go p.listen(out)
	return p
}

// listen notes what the child says until it ends.
func (p *process) listen(out io.Reader) {
	defer close(p.ended)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var what string
		var number int
		if _, err := fmt.Sscan(lines.Text(), &what, &number); err == nil {
			p.mu.Lock()
			p.said[what] = number
			p.mu.Unlock()
			select {
			case p.spoke <- struct{}{}:
			default:
			}
		}
	}
	_ = p.cmd.Wait() // the exit code is looked at
}

func (p *process) last(what string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.said[what]
}

// has says whether the child has said something of a kind.
func (p *process) has(what string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, ok := p.said[what]
	return ok
}

// listenOn gives the child time to call durable what is not: with a sync stalled,
// it goes on writing for a while.
func (p *process) listenOn(limit time.Duration) {
	select {
	case <-p.spoke: // said before
	default:
	}
	select {
	case <-p.spoke:
	case <-p.ended:
	case <-time.After(limit):
	}
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// cut takes the power, ends the child and keeps the disk. What the child said
// before its end still counts: an engine on a disk without power cannot make
// anything durable, so it may not say so.
func (p *process) cut(cutSeed uint64, loss crashfs.Loss) {
	p.rig.t.Helper()
	p.rig.disk = p.fs.Cut(cutSeed, loss)
	_ = p.cmd.Process.Kill() // it may have ended by itself
	<-p.ended
	require.NoError(p.rig.t, p.fs.Unmount())
}

// check opens what is on the disk, in a child, and says how many batches it holds.
func (r *rig) check() int {
	r.t.Helper()
	p := r.reopen()
	require.Zero(r.t, p.cmd.ProcessState.ExitCode(), "what the cut left is refused:\n%s", p.stderr.String())
	return p.last("holds")
}

// reopen has a child open what is on the disk.
func (r *rig) reopen() *process {
	r.t.Helper()
	p := r.start(roleCheck, 0, nil)
	select {
	case <-p.ended:
	case <-time.After(time.Minute):
		_ = p.cmd.Process.Kill()
		r.t.Error("the engine does not come back")
	}
	require.NoError(r.t, p.fs.Unmount())
	return p
}

func TestPowerCutLeavesAPrefix(t *testing.T) {
	for engine := range engines {
		t.Run(engine, func(t *testing.T) {
			r := newRig(t, engine)
			rng := rand.New(rand.NewPCG(*seed, 0))
			held, total := 0, 0
			for cycle := range *cycles {
				loss := crashfs.LoseSome
				if rng.IntN(4) == 0 {
					loss = crashfs.LoseAll
				}
				// Every third cut hits the first syncs, those of opening.
				at := 1 + rng.IntN(60)
				if cycle%3 == 0 {
					at = 1 + rng.IntN(8)
				}
				var release func()
				p := r.start(roleWrite, rng.Uint64(), func(fs *crashfs.FS) { release = fs.StallSync("*", at) })
				wait.Until(t, fmt.Sprintf("sync %d has come", at), func() bool { return p.fs.Syncs("*") >= at || p.hasEnded() })
				require.False(t, p.hasEnded(), "%s", p.stderr.String())
				if cycle%2 == 0 {
					p.listenOn(300 * time.Millisecond)
				}
				p.cut(rng.Uint64(), loss)
				release()

				durable := max(held, p.last("durable"))
				held = r.check()
				t.Logf("cycle %d: cut at sync %d, durable %d, came back with %d", cycle, at, durable, held)
				require.GreaterOrEqual(t, held, durable, "a durable batch is lost")
				total += p.last("durable")
			}
			require.NotZero(t, total, "nothing was ever durable: the test shows nothing")
		})
	}
}

// A process dies in the middle of a sync, and the next one finds everything that it
// had written in the page cache. What that one calls durable must be so when the
// power goes, right after it has opened.
func TestAKilledProcessesWritesAreNotYetDurable(t *testing.T) {
	for engine := range engines {
		t.Run(engine, func(t *testing.T) {
			r := newRig(t, engine)
			rng := rand.New(rand.NewPCG(*seed, 2))
			called := 0
			for cycle := range *cycles {
				at, pattern := 1+rng.IntN(40), "*"
				if cycle%2 == 0 {
					at, pattern = 1+rng.IntN(5), "engine/MANIFEST*"
				}
				var release func()
				p := r.start(roleWrite, rng.Uint64(), func(fs *crashfs.FS) { release = fs.LoseSync(pattern, at) })
				wait.Until(t, fmt.Sprintf("sync %d of %s has come", at, pattern), func() bool { return p.fs.Syncs(pattern) >= at || p.hasEnded() })
				require.False(t, p.hasEnded(), "%s", p.stderr.String())
				require.NoError(t, p.cmd.Process.Kill())
				release()
				<-p.ended

				next := r.run(p.fs, roleHold, 0)
				wait.Until(t, "the next process holds or has ended", func() bool { return next.has("holds") || next.hasEnded() })
				next.listenOn(100 * time.Millisecond) // it may say "durable" as well
				require.False(t, next.hasEnded(), "%s", next.stderr.String())
				next.cut(rng.Uint64(), crashfs.LoseAll)

				durable := max(p.last("durable"), next.last("durable"))
				held := r.check()
				t.Logf("cycle %d: killed at sync %d of %s, durable %d, came back with %d", cycle, at, pattern, durable, held)
				require.GreaterOrEqual(t, held, durable, "a durable batch is lost")
				called += next.last("durable")
			}
			require.NotZero(t, called, "nothing was ever called durable: the test shows nothing")
		})
	}
}

func TestFailedSyncEndsTheEngine(t *testing.T) {
	for engine, patterns := range map[string][]string{
		"badger": {"engine/*.sst", "engine/MANIFEST"},
		"pebble": {"engine/*.sst", "engine/*.blob", "engine/MANIFEST-*"},
	} {
		for _, pattern := range patterns {
			t.Run(engine+" "+filepath.Base(pattern), func(t *testing.T) {
				r := newRig(t, engine)
				rng := rand.New(rand.NewPCG(*seed, 0))
				p := r.start(roleFill, rng.Uint64(), nil)
				wait.Until(t, "a write is durable, or the process has ended", func() bool { return p.last("durable") > 0 || p.hasEnded() })
				before := p.fs.Syncs(pattern)
				p.fs.FailSync(pattern, 1)
				wait.Until(t, "a sync has come, or the process has ended", func() bool { return p.fs.Syncs(pattern) > before || p.hasEnded() })
				select {
				case <-p.ended:
				case <-time.After(time.Second):
					t.Error("the process goes on after a failed sync")
				}
				p.cut(rng.Uint64(), crashfs.LoseSome)
				require.True(t, p.cmd.ProcessState.ExitCode() == exitFatal ||
					strings.Contains(p.stderr.String(), "input/output error"), "%s", p.stderr.String())

				back := r.reopen()
				if back.cmd.ProcessState.ExitCode() == exitDamaged {
					// A sync that fails in a compaction of Badger's costs rows before it
					// is noticed; then it must say so ever after.
					require.Contains(t, p.stderr.String(), "compaction lost a table")
					return
				}
				require.Zero(t, back.cmd.ProcessState.ExitCode(), "%s", back.stderr.String())
				require.GreaterOrEqual(t, back.last("holds"), p.last("durable"))
			})
		}
	}
}
