package readme

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

const (
	// patience is how long the reader repeats a block that does not yet show what it should.
	patience = time.Minute
	// longestCommand allows for a command that compiles a program first, beside several clusters.
	longestCommand = 8 * time.Minute
)

// A reader does what a recipe says. The machines are loopback addresses, each with a directory in
// the place of its disk.
type reader struct {
	*testing.T
	root    string                      // of the repository
	bin     string                      // the directory of the binary
	dir     string                      // of the disks, logs and tools
	network string                      // in the place of 10.0.0.
	offset  int                         // of the ports of 127.0.0.1, once dev or demo has started
	running map[string]*process.Process // by role and machine
	filled  []string                    // pairs of a text and what is typed in its place
	systemd *systemd
}

func newReader(t *testing.T, root, binary string) *reader {
	r := &reader{T: t, root: root, bin: filepath.Dir(binary), dir: t.TempDir(), running: make(map[string]*process.Process)}
	check(t, os.Symlink(binary, filepath.Join(r.dir, "flotilla")))
	check(t, os.MkdirAll(filepath.Join(r.dir, "mnt/backups"), 0o755))
	installStandIns(t, r.dir)
	r.systemd = startSystemd(t, root, site(r.dir))
	t.Cleanup(func() {
		for name, p := range r.running {
			if t.Failed() {
				t.Logf("the log of the %s ends with:\n%s", name, p.Tail(20))
			}
			end := p.Kill
			if name == localCluster { // the demo removes its data
				end = func() error { return p.Stop(patience) }
			}
			if err := end(); err != nil {
				t.Error(err) // and end the others
			}
		}
	})
	return r
}

func (r *reader) do(s step, machine string) {
	r.Helper()
	r.Logf("%s, on %s: %s %s", s.place, machine, s.text, s.arg)
	switch s.action {
	case typeIn:
		r.run(s, machine)
	case launch:
		r.start(s, machine)
	case prepare:
		if out := r.run(s, machine); s.arg != "" {
			r.filled = append(r.filled, s.arg, strings.TrimSpace(out))
		}
	case need:
		r.need(s.place, s.text)
	case save:
		file := r.translate(s.arg, machine)
		if !filepath.IsAbs(file) {
			file = filepath.Join(r.disk(machine), file)
		} else if !strings.HasPrefix(file, r.dir) {
			r.Fatalf("%s: %s is not on the disk of the machine", s.place, s.arg)
		}
		check(r.T, os.MkdirAll(filepath.Dir(file), 0o755))
		check(r.T, os.WriteFile(file, []byte(r.translate(s.text, machine)), 0o644))
	case byHand:
		r.byHand(s, machine)
	case compare, skip: // TestWhatTheManualLeavesOutIsTestedElsewhere checks them
	}
}

func (r *reader) need(place, command string) {
	r.Helper()
	if exec.Command("sh", "-c", command).Run() != nil {
		r.Skipf("UNTESTED: %s needs what this system lacks; this fails: %s", place, command)
	}
}

// disk is the directory that a machine has in the place of its root. Commands are typed there.
func (r *reader) disk(machine string) string {
	dir := site(r.dir).disk(machine)
	if _, err := os.Lstat(filepath.Join(dir, "bin")); err != nil {
		check(r.T, site(r.dir).install(machine))
		check(r.T, os.Symlink(r.bin, filepath.Join(dir, "bin")))
	}
	return dir
}

var (
	self      = regexp.MustCompile(`self=10\.0\.0\.\d`)
	localPort = regexp.MustCompile(`127\.0\.0\.1:\d+`)
)

// translate puts the test's addresses, ports and directories into a text of the manual.
func (r *reader) translate(text, machine string) string {
	if r.network == "" && strings.Contains(text, "10.0.0.") {
		r.network = freeNetwork(r.T)
	}
	text = localPort.ReplaceAllStringFunc(text, func(address string) string {
		port, err := strconv.Atoi(strings.TrimPrefix(address, "127.0.0.1:"))
		check(r.T, err)
		return process.Loopback(port + r.offset)
	})
	text = self.ReplaceAllString(text, "self="+machine)
	text = strings.NewReplacer(append(r.filled, "10.0.0.", r.network)...).Replace(text)
	return site(r.dir).localize(text, machine)
}

// untranslate puts the manual's addresses and directories into an output.
func (r *reader) untranslate(text string) string {
	if r.network != "" {
		cell := regexp.MustCompile(regexp.QuoteMeta(r.network) + `\S*  `)
		text = cell.ReplaceAllString(text, "$0"+strings.Repeat(" ", len(r.network)-len("10.0.0.")))
		text = strings.ReplaceAll(text, r.network, "10.0.0.")
	}
	return strings.ReplaceAll(site(r.dir).disks().ReplaceAllString(text, ""), r.dir, "")
}

// freeNetwork finds loopback addresses at which no program listens.
func freeNetwork(t *testing.T) string {
	var err error
	for range 20 {
		network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))
		var l net.Listener
		if l, err = net.Listen("tcp", network+"254:20160"); err == nil {
			t.Cleanup(func() { _ = l.Close() }) // until then no other recipe takes this network
			return network
		}
	}
	t.Skipf("UNTESTED: this system has one loopback address, and the manual's machines need three: %v", err)
	return ""
}

// tools returns the paths of the programs that the module in tools pins, and builds them once.
var tools = map[string]func() ([]byte, error){"grpcurl": buildTool("grpcurl"), "jq": buildTool("gojq")}

func buildTool(name string) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) { return exec.Command("go", "-C", "tools", "tool", "-n", name).Output() })
}

// shell precedes every script. no_proxy keeps curl and grpcurl on loopback. PYTHONPATH stands in for
// the installation of the Python package, which tests/clients tries.
const shell = `set -eu
export no_proxy='*' PATH='%[1]s':"$PATH" XDG_STATE_HOME='%[3]s/.state'
export PYTHONPATH='%[2]s/clients/python' PYTHONDONTWRITEBYTECODE=1
export README_SITE='%[1]s' README_MACHINE=%[4]s
go() (cd '%[2]s' && command go "$@")
make() (cd '%[2]s' && command make "$@")
cd '%[3]s'
`

// script returns the commands of a step as they are typed on a machine, and provides their tools.
func (r *reader) script(s step, machine string) string {
	r.Helper()
	if regexp.MustCompile(`\bcurl `).MatchString(s.text) {
		r.need(s.place, "curl --version")
	}
	for name, build := range tools {
		link := filepath.Join(r.dir, name)
		if _, err := os.Lstat(link); err != nil && strings.Contains(s.text, name+" ") {
			built, err := build()
			if err != nil {
				r.Fatalf("build %s in tests/readme/tools: %v", name, err)
			}
			check(r.T, os.Symlink(strings.TrimSpace(string(built)), link))
		}
	}
	return fmt.Sprintf(shell, r.dir, r.root, r.disk(machine), machine) + r.translate(s.text, machine)
}

// keepExports carries variables from block to block. A trap leaves the exit status to the block's
// last command, which matters for `a && b`: there, set -e ignores a failure of a.
const keepExports = `[ ! -e exported ] || . ./exported
trap "export -p >'$PWD/exported'" EXIT
`

// run types a block until it prints what the manual shows.
func (r *reader) run(s step, machine string) string {
	r.Helper()
	if r.offset != 0 { // in every block, because a restarted local cluster has other ports
		s.text = fmt.Sprintf("export FLOTILLA_SCHEDULER=127.0.0.1:%d\n%s", process.SchedulerPort, s.text)
	}
	s.text = keepExports + s.text
	s.shows = r.translate(s.shows, machine)
	script := r.script(s, machine)

	out := repeat(r.T, s, func() (string, error) { return r.runOnce(script) }, r.untranslate)
	check(r.T, os.WriteFile(filepath.Join(r.disk(machine), "printed"), []byte(out), 0o644))
	return out
}

// repeat tries a step until it succeeds and prints its sample. A block without a sample gets one
// attempt. Outputs are logged as forLog returns them.
func repeat(t *testing.T, s step, try func() (string, error), forLog func(string) string) string {
	t.Helper()
	var first string
	deadline := time.Now().Add(patience)
	for pause := 100 * time.Millisecond; ; pause = min(pause*3/2, time.Second) {
		out, err := try()
		first = cmp.Or(first, out)
		missing := missingLines(out, s.shows, s.varies)
		if err == nil && missing == "" {
			t.Log("\n" + forLog(out))
			return out
		}

		if s.shows == "" && s.action != prepare || time.Now().After(deadline) {
			if first != out {
				t.Logf("at first it printed:\n%s", forLog(first))
			}
			t.Fatalf("%s: %v; it prints:\n%s\nand not:\n%s", s.place, err, forLog(out), forLog(missing))
		}
		<-time.After(pause)
	}
}

func (r *reader) runOnce(script string) (string, error) {
	ctx, cancel := context.WithTimeout(r.Context(), longestCommand)
	defer cancel()
	typed := exec.CommandContext(ctx, "sh", "-c", script)
	typed.WaitDelay = time.Second // for what the shell has started
	out, err := typed.CombinedOutput()
	return string(out), err
}

// localCluster names the process of dev or demo.
const localCluster = "local cluster"

var server = regexp.MustCompile(`(?m)^(?:runuser -u flotilla -- )?(?:bin/)?flotilla (scheduler|store|gateway|dev|demo|console|backup follow)\b`)

// begun is what a process prints when the reader may go on. The ids of stores follow that order,
// and what is typed after dev or demo must work at once.
var begun = map[string]string{
	"scheduler": "scheduler joined its cluster",
	"store":     "store started",
	"gateway":   "gateway is ready",
	"dev":       `{"ready":true`,
	"demo":      "Ctrl-C stops the cluster",
	"console":   "Ctrl-C stops the console",

	"backup follow": "a hold keeps old versions",
}

// start types a block whose last command keeps running.
func (r *reader) start(s step, machine string) {
	r.Helper()
	command := server.FindStringSubmatch(s.text)
	if command == nil {
		r.Fatalf("%s: the block in the background starts no server", s.place)
	}
	role := command[1]
	name, typed := role+" on "+machine, "exec $0" // so that a signal reaches it
	if role == "dev" || role == "demo" {
		r.vacateLocalPorts()
		name, typed = localCluster, fmt.Sprintf("exec $0 --port-offset %d", r.offset)
	}
	script := server.ReplaceAllString(r.script(s, machine), typed)
	log := notInName.ReplaceAllString(s.place+" "+machine, "-") // not that of an earlier process
	p, err := process.Start(process.Command{Name: log, Dir: r.dir, Path: "/bin/sh", Args: []string{"-c", script}})
	check(r.T, err)
	r.running[name] = p
	if strings.Contains(s.text, "--moved-members") {
		return // it waits for the members that the next block starts
	}
	r.await(s.place, name, 0, begun[role], r.translate(s.shows, machine), s.varies)
}

// output returns all that a process has printed, also before it was restarted.
func output(p *process.Process) string { return string(p.Tail(math.MaxInt)) }

// await waits until a process has printed the sign that it has begun, and what the manual shows.
// It ignores the first bytes of the output, which an earlier run has printed.
func (r *reader) await(place, name string, earlier int, sign, shows string, varies *regexp.Regexp) {
	r.Helper()
	p := r.running[name]
	look, limit := time.NewTicker(20*time.Millisecond), time.After(longestCommand)
	defer look.Stop()
	for out := ""; !strings.Contains(out, sign) || missingLines(out, shows, varies) != ""; out = output(p)[earlier:] {
		select {
		case <-look.C:
		case <-p.Ended():
			r.Fatalf("%s: the %s has ended", place, name)
		case <-limit:
			r.Fatalf("%s: the %s has not printed %q and:\n%s", place, name, sign, shows)
		}
	}
}

// vacateLocalPorts stops dev or demo, if one runs, and chooses the ports of the next.
func (r *reader) vacateLocalPorts() {
	if p := r.running[localCluster]; p != nil {
		check(r.T, p.Stop(patience))
	}
	var err error
	r.offset, err = process.FreeOffset(7)
	check(r.T, err)
}

// byHand stops a process, starts it again as it was, or ends it together with its disk.
func (r *reader) byHand(s step, machine string) {
	r.Helper()
	name := s.arg + " on " + machine
	p := r.running[name]
	if p == nil || closed(p.Ended()) && len(r.systemd.find(machine, s.arg)) > 0 {
		if err := r.systemd.byHand(s.text, s.arg, machine); err != nil {
			r.Fatalf("%s: %v", s.place, err)
		}
		return
	}

	switch s.text {
	case "stop":
		check(r.T, p.Stop(patience))
	case "start":
		earlier := len(output(p))
		again, err := p.Again()
		check(r.T, err)
		r.running[name] = again
		r.await(s.place, name, earlier, begun[s.arg], "", nil)
	case "lose":
		check(r.T, p.Kill())
		check(r.T, os.RemoveAll(filepath.Join(r.disk(machine), "var/lib/flotilla", s.arg)))
	}
}
