package readme

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// prints is what the blocks that hold a text must print, so that a command that
// does nothing is not taken for one that works.
var prints = map[string]string{
	"flotilla status": "is healthy",
	"kv get greeting": "hello",
	"RawGet":          "dmFsdWU=",
	"RawScan":         "a2V5",
	"c.Update":        "guest/alice=7 seat/7=alice",
}

func TestReadme(t *testing.T) {
	if os.Getenv(process.BinaryVariable) == "" {
		t.Skipf("SKIPPED: %s does not name a binary; `make readme` runs this", process.BinaryVariable)
	}
	root, err := process.Root()
	check(t, err)
	page, err := os.ReadFile(filepath.Join(root, "README.md"))
	check(t, err)
	blocks := findBlocks(string(page))
	if len(blocks) < 3 {
		t.Fatalf("README.md has %d blocks of commands: the test would test nothing", len(blocks))
	}
	for text := range prints {
		if !strings.Contains(string(page), text) {
			t.Errorf("no block holds %q, which the test expects", text)
		}
	}
	r := newReader(t, root)
	for _, b := range blocks {
		t.Run(fmt.Sprintf("line %d", b.line), func(t *testing.T) {
			switch {
			case b.apart:
				requireParts(t, root, b)
			case b.background:
				r.startCluster(t, b)
			case b.code:
				r.runGo(t, b)
			default:
				r.run(t, b)
			}
		})
		if t.Failed() {
			return // a reader would stop here, too
		}
	}
	r.stopCluster(t)
}

// requireParts wants CI to run each line of a block.
func requireParts(t *testing.T, root string, b block) {
	t.Helper()
	parts, err := os.ReadFile(filepath.Join(root, ".ci", "run"))
	check(t, err)
	for line := range strings.Lines(b.script) {
		if !regexp.MustCompile(`(?m)^part \w+ \d+ ` + regexp.QuoteMeta(strings.TrimSpace(line)) + `$`).Match(parts) {
			t.Errorf("%q is no part of CI", line)
		}
	}
}

// reader is somebody who types what the page says.
type reader struct {
	root, dir string
	env       []string
	offset    int
	cluster   *process.Process
}

func newReader(t *testing.T, root string) *reader {
	t.Helper()
	binary, err := process.Binary()
	check(t, err)
	dir := t.TempDir()
	check(t, os.Symlink(filepath.Dir(binary), filepath.Join(dir, "bin")))
	tools := filepath.Join(dir, "tools")
	for name, pkg := range map[string]string{"grpcurl": "github.com/fullstorydev/grpcurl/cmd/grpcurl", "jq": "github.com/itchyny/gojq/cmd/gojq"} {
		build := exec.Command("go", "build", "-o", filepath.Join(tools, name), pkg)
		build.Dir, build.Env = "tools", append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build %s: %v: %s", name, err, out)
		}
	}
	return &reader{root: root, dir: dir, env: []string{"PATH=" + tools + ":" + os.Getenv("PATH")}}
}

func (r *reader) script(b block) string {
	return fmt.Sprintf("set -eu\ncd '%s'\n%s", r.dir, moved(b.script, r.root, r.offset, process.SchedulerPort))
}

// run types one block and reads what it prints.
func (r *reader) run(t *testing.T, b block) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	r.read(t, b, exec.CommandContext(ctx, "sh", "-c", r.script(b)))
}

// program is what a reader writes around a block of Go. What the block has committed is
// printed.
const program = `package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/flotillakv/flotilla/kv/client"
)

func main() {
	ctx := context.Background()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
	c, err := client.Dial(ctx, []string{"127.0.0.1:%d"}, nil, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	tx, err := c.Begin(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for pair, err := range tx.Range(ctx, client.Scan{}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%%s=%%s ", pair.Key, pair.Value)
	}
}

func run(ctx context.Context) error {
%s}
`

// runGo compiles a block of Go in this module, and runs it.
func (r *reader) runGo(t *testing.T, b block) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // the client is compiled, too
	defer cancel()
	file := filepath.Join(r.dir, "main.go")
	text := fmt.Sprintf(program, process.SchedulerPort, b.script)
	check(t, os.WriteFile(file, []byte(moved(text, r.root, r.offset, process.SchedulerPort)), 0o644))
	run := exec.CommandContext(ctx, "go", "run", file)
	run.Dir = r.root
	r.read(t, b, run)
}

// read runs the command that stands for a block and reads what it prints.
func (r *reader) read(t *testing.T, b block, command *exec.Cmd) {
	t.Helper()
	command.Env = append(os.Environ(), r.env...)
	out, err := command.CombinedOutput()
	t.Logf("%s\n%s", b.script, out)
	if err != nil {
		log := "no cluster runs"
		if r.cluster != nil {
			log = string(r.cluster.Tail(20))
		}
		t.Fatalf("%v; the cluster's log ends with:\n%s", err, log)
	}
	for text, want := range prints {
		if strings.Contains(b.script, text) && !strings.Contains(string(out), want) {
			t.Errorf("the block with %q does not print %q", text, want)
		}
	}
}

// invites is what a cluster prints when its reader may go on. What he types next must
// work at once, so nothing else is waited for.
var invites = map[string]string{"demo": "in another terminal", "dev": `{"ready":true`}

// startCluster types a block that stays, and reads until the cluster invites to go on.
func (r *reader) startCluster(t *testing.T, b block) {
	r.stopCluster(t)
	command := cluster.FindStringSubmatch(b.script)
	if command == nil {
		t.Fatal("the block that stays starts no cluster")
	}
	offset, err := process.FreeOffset(3)
	check(t, err)
	r.offset = offset
	r.env = append(r.env, "FLOTILLA_SCHEDULER="+process.Loopback(process.SchedulerPort+offset))
	r.cluster, err = process.Start(process.Command{Name: fmt.Sprintf("line-%d", b.line), Dir: r.dir, Path: "/bin/sh", Args: []string{"-c", r.script(b)}})
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute) // the block may build first
	defer cancel()
	for line := ""; !strings.Contains(line, invites[command[1]]); {
		line, err = r.cluster.Line(ctx)
		check(t, err)
	}
}

// stopCluster ends the cluster that runs, as Ctrl-C would.
func (r *reader) stopCluster(t *testing.T) {
	if r.cluster == nil {
		return
	}
	check(t, r.cluster.Stop(20*time.Second))
	r.cluster = nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestBlocksAreFoundAndMoved(t *testing.T) {
	page := "# x\n```sh background\nmake build\nbin/flotilla demo\n```\n\n```\nnot run\n```\n```sh\ncurl 127.0.0.1:2379\n```\n```sh apart\nmake test\n```\n```go\nreturn nil\n```\n"
	blocks := findBlocks(page)
	if len(blocks) != 4 || !blocks[3].code || blocks[2].code || !blocks[0].background || blocks[1].background || blocks[0].line != 2 || blocks[1].line != 10 || blocks[1].apart || !blocks[2].apart {
		t.Fatalf("blocks: %+v", blocks)
	}
	if got := moved(blocks[0].script, "/r", 40, 2379); got != "make -C '/r' build\nexec bin/flotilla demo --port-offset 40\n" {
		t.Errorf("moved: %q", got)
	}
	if got := moved(blocks[1].script, "/r", 40, 2379); got != "curl 127.0.0.1:2419\n" {
		t.Errorf("moved: %q", got)
	}
}
