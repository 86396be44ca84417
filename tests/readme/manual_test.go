package readme

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

func manual(t *testing.T) (root, page string, recipes []*recipe) {
	t.Helper()
	root, err := process.Root()
	check(t, err)
	text, err := os.ReadFile(filepath.Join(root, "docs", "operating.md"))
	check(t, err)
	recipes, err = findRecipes(string(text))
	if err != nil {
		t.Fatalf("docs/operating.md: %v", err)
	}
	return root, string(text), recipes
}

// TestManual does what docs/operating.md says, section by section.
func TestManual(t *testing.T) {
	if os.Getenv(process.BinaryVariable) == "" {
		t.Skipf("SKIPPED: %s does not name a binary; `make readme` runs this", process.BinaryVariable)
	}
	_, _, recipes := manual(t)
	for _, r := range recipes {
		steps := r.steps
		if i := slices.IndexFunc(recipes, func(before *recipe) bool { return before.name == r.after }); i >= 0 {
			steps = slices.Concat(recipes[i].steps, steps)
		} else if slices.ContainsFunc(recipes, func(next *recipe) bool { return next.after == r.name }) {
			continue // it is done before the other
		}
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			o := newOperator(t)
			for _, s := range steps {
				for _, machine := range s.machines {
					o.do(s, machine)
				}
			}
		})
	}
}

// A recipe that is run elsewhere names the test.
func TestWhatTheManualLeavesOutIsTestedElsewhere(t *testing.T) {
	root, _, recipes := manual(t)
	sources := readSources(t, root)
	for _, r := range recipes {
		for _, s := range r.steps {
			for _, name := range regexp.MustCompile(`\bTest\w+`).FindAllString(s.notRun, -1) {
				if !strings.Contains(sources, "func "+name+"(") {
					t.Errorf("docs/operating.md:%d: there is no %s", s.line, name)
				}
			}
		}
	}
}

// readSources returns all Go files of the project but those here.
func readSources(t *testing.T, root string) string {
	t.Helper()
	var all strings.Builder
	check(t, filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (d.Name() == ".git" || d.Name() == "readme") {
			return filepath.SkipDir
		}
		if err != nil || filepath.Ext(name) != ".go" {
			return err
		}
		text, err := os.ReadFile(name)
		all.Write(text)
		return err
	}))
	return all.String()
}

var (
	namedCommand = regexp.MustCompile("`(flotilla(?: [a-z][a-z-]*)+)([^`]*)`")
	namedFlag    = regexp.MustCompile(`--[a-z][a-z-]+`)
	namedMetric  = regexp.MustCompile(`\b(?:flotilla|tikv)_[a-z_]+[a-z]\b`)
	logged       = regexp.MustCompile(`(?m)^\| "([^"]+)"`)
	checked      = regexp.MustCompile(`\[-\] ?(\w+)`)
)

// The commands, flags, metrics and messages exist that the manual names within its text.
func TestTheManualNamesWhatThereIs(t *testing.T) {
	binary := os.Getenv(process.BinaryVariable)
	if binary == "" {
		t.Skipf("SKIPPED: %s does not name a binary; `make readme` runs this", process.BinaryVariable)
	}
	t.Parallel()
	root, page, _ := manual(t)
	sources := readSources(t, root)
	helps := make(map[string]string)
	for _, m := range namedCommand.FindAllStringSubmatch(page, -1) {
		if helps[m[1]] == "" {
			out, err := exec.Command(binary, append(strings.Fields(m[1])[1:], "--help")...).CombinedOutput()
			if err != nil || !strings.Contains(string(out), "  "+m[1]) {
				t.Errorf("there is no command %s: %v", m[0], err)
			}
			helps[m[1]] = string(out)
		}
		for _, flag := range namedFlag.FindAllString(m[2], -1) {
			if !strings.Contains(helps[m[1]], flag+" ") {
				t.Errorf("%s has no flag %s", m[1], flag)
			}
		}
	}
	for _, name := range namedMetric.FindAllString(page, -1) {
		if !strings.Contains(sources, name) && !strings.Contains(sources, `"`+strings.TrimPrefix(name, "flotilla_scheduler_")+`"`) {
			t.Errorf("there is no metric %s", name)
		}
	}
	for _, m := range logged.FindAllStringSubmatch(page, -1) {
		if !strings.Contains(sources, m[1]) {
			t.Errorf("nobody logs %q", m[1])
		}
	}
	for _, m := range checked.FindAllStringSubmatch(page, -1) {
		if !strings.Contains(sources, `Name: "`+m[1]+`"`) {
			t.Errorf("/readyz has no check %s", m[1])
		}
	}
}

// patience is how long the reader types a block again that does not show yet what it will.
const patience = 45 * time.Second

// An operator does what a recipe says. His machines are loopback addresses, each with a
// directory in the place of its disk.
type operator struct {
	*testing.T
	dir     string
	network string                      // in the place of 10.0.0.
	running map[string]*process.Process // by role and machine
	filled  []string                    // what is typed in the place of what
}

func newOperator(t *testing.T) *operator {
	binary, err := process.Binary()
	check(t, err)
	o := &operator{T: t, dir: t.TempDir(), network: freeNetwork(t), running: make(map[string]*process.Process)}
	check(t, os.Symlink(binary, filepath.Join(o.dir, "flotilla")))
	check(t, os.WriteFile(filepath.Join(o.dir, "scp"), []byte(scp), 0o755))
	t.Cleanup(func() {
		for name, p := range o.running {
			if t.Failed() {
				t.Logf("the log of the %s ends with:\n%s", name, p.Tail(20))
			}
			if err := p.Kill(); err != nil {
				t.Error(err) // and end the others
			}
		}
	})
	return o
}

// scp copies to the disk of another machine: scp -r FILES root@MACHINE:PATH, where PATH is
// typed as it is on this one.
const scp = `#!/bin/sh
set -eu
machine=${3#*@} machine=${machine%%:*}
to=$(echo "${3#*:}" | sed "s/disk-[0-9.]*/disk-$machine/")
mkdir -p "${to%/*}"
cp -r "$2" "$to"
`

// freeNetwork finds loopback addresses at which nobody listens.
func freeNetwork(t *testing.T) string {
	var err error
	for range 20 {
		network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))
		var l net.Listener
		if l, err = net.Listen("tcp", network+"3:20160"); err == nil {
			check(t, l.Close())
			return network
		}
	}
	t.Skipf("SKIPPED: this system has one loopback address, and the manual's machines need three: %v", err)
	return ""
}

func (o *operator) do(s step, machine string) {
	o.Helper()
	o.Logf("docs/operating.md:%d, on %s: %s%s", s.line, machine, s.script, s.hand)
	switch {
	case s.notRun != "":
		o.Logf("not run: %s", s.notRun)
	case s.hand != "":
		o.byHand(s, machine)
	case s.stays:
		o.start(s, machine)
	case s.fills != "":
		o.filled = append(o.filled, s.fills, strings.TrimSpace(o.run(s, machine)))
	default:
		o.run(s, machine)
	}
}

// disk is the directory that a machine has in the place of its root.
func (o *operator) disk(machine string) string {
	return filepath.Join(o.dir, "disk-"+strings.Replace(machine, "10.0.0.", o.network, 1))
}

var places = regexp.MustCompile(`/(?:var/lib|etc)/flotilla\b`)

// typed is the script of a step as it is typed on a machine.
func (o *operator) typed(s step, machine string) string {
	for tool, there := range map[string]string{"curl": "curl --version"} {
		if strings.Contains(s.script, tool+" ") && exec.Command("sh", "-c", there).Run() != nil {
			o.Skipf("SKIPPED: docs/operating.md:%d needs %s, and this fails: %s", s.line, tool, there)
		}
	}
	text := strings.ReplaceAll(s.script, "self="+firstMachine, "self="+machine)
	text = strings.NewReplacer(append(o.filled, "10.0.0.", o.network)...).Replace(text)
	text = places.ReplaceAllString(text, o.disk(machine)+"$0")
	check(o.T, os.MkdirAll(o.disk(machine), 0o755))
	return fmt.Sprintf("set -eu\nexport no_proxy='*'\nPATH='%s':$PATH\ncd '%s'\n%s", o.dir, o.disk(machine), text) // curl stays on loopback
}

// run types a block until it prints what the manual shows. What one block exports is there
// for the next.
func (o *operator) run(s step, machine string) string {
	o.Helper()
	ctx, cancel := context.WithTimeout(o.Context(), patience)
	defer cancel()
	shows := strings.ReplaceAll(s.shows, "10.0.0.", o.network)
	s.script = "[ ! -e exported ] || . ./exported\n" + s.script + "\nexport -p >exported"
	script := o.typed(s, machine)
	again := time.NewTicker(200 * time.Millisecond)
	defer again.Stop()
	for {
		typed := exec.CommandContext(ctx, "sh", "-c", script)
		typed.WaitDelay = time.Second // for what the shell has started
		out, err := typed.CombinedOutput()
		if err == nil && shownIn(string(out), shows) {
			o.Logf("%s", out)
			return string(out)
		}
		select {
		case <-again.C:
			if shows != "" && ctx.Err() == nil {
				continue
			}
		case <-ctx.Done():
		}
		o.Fatalf("docs/operating.md:%d: %v; it prints:\n%s\nand not:\n%s", s.line, err, out, shows)
	}
}

// begun is what a process logs when the next one may be started: ids follow that order.
var begun = map[string]string{"scheduler": "scheduler joined its cluster", "store": "store started"}

var server = regexp.MustCompile(`(?m)^flotilla (scheduler|store) `)

// start types a block whose last command stays.
func (o *operator) start(s step, machine string) {
	o.Helper()
	command := server.FindStringSubmatch(s.script)
	if command == nil {
		o.Fatalf("docs/operating.md:%d: the block that stays starts no scheduler and no store", s.line)
	}
	script := server.ReplaceAllString(o.typed(s, machine), "exec $0") // a signal reaches it
	name := command[1] + " on " + machine
	p, err := process.Start(process.Command{Name: strings.ReplaceAll(name, " ", "-"), Dir: o.dir, Path: "/bin/sh", Args: []string{"-c", script}})
	check(o.T, err)
	o.running[name] = p
	ctx, cancel := context.WithTimeout(o.Context(), patience)
	defer cancel()
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for !strings.Contains(string(p.Tail(100)), begun[command[1]]) {
		select {
		case <-look.C:
		case <-p.Ended():
			o.Fatalf("docs/operating.md:%d: the %s has ended", s.line, name)
		case <-ctx.Done():
			o.Fatalf("docs/operating.md:%d: the %s has not begun", s.line, name)
		}
	}
}

// byHand stops a process, starts it again as it was, or has it end with its disk.
func (o *operator) byHand(s step, machine string) {
	o.Helper()
	name := s.role + " on " + machine
	p := o.running[name]
	if p == nil {
		o.Fatalf("docs/operating.md:%d: no %s was started", s.line, name)
	}
	switch s.hand {
	case "stop":
		check(o.T, p.Stop(20*time.Second))
	case "start":
		again, err := p.Again()
		check(o.T, err)
		o.running[name] = again
	case "lose":
		check(o.T, p.Kill())
		check(o.T, os.RemoveAll(filepath.Join(o.disk(machine), "var/lib/flotilla", s.role)))
	}
}
