package mutants

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"
)

// rigTimeout ends a rig that hangs.
const rigTimeout = 5 * time.Minute

// build compiles and runs the tests of one version of the source: the original, or a mutant.
type build struct {
	repository string
	dir        string // for the binaries
	overlay    string // empty for the original
	binaries   memo[string]
}

// outcome is the result of one run of a rig.
type outcome struct {
	failed, timedOut bool
	took             time.Duration
	output           []byte
}

var failureLine = regexp.MustCompile(`(?m)^(--- FAIL|panic|fatal error): .*`)

// cause returns the line of the output that says what has failed.
func (o outcome) cause() string {
	if o.timedOut {
		return "timed out"
	}
	return strings.TrimPrefix(string(failureLine.Find(o.output)), "--- FAIL: ")
}

// plant writes the file with the bug, and the overlay that puts it in place of the original.
func (b *build) plant(m *Mutant) error {
	text, err := m.plant(b.repository)
	if err != nil {
		return err
	}
	planted := filepath.Join(b.dir, "planted.go")
	if err := os.WriteFile(planted, []byte(text), 0o600); err != nil {
		return err
	}

	original := filepath.Join(b.repository, m.File)
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {original: planted}})
	if err != nil {
		return err
	}
	b.overlay = filepath.Join(b.dir, "overlay.json")
	return os.WriteFile(b.overlay, overlay, 0o600)
}

func (b *build) goCommand(args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Dir = b.repository
	output, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", args[0], err, output)
	}
	return string(output), nil
}

// compile returns the path of a binary, which it builds at the first call.
func (b *build) compile(name, pkg string, command ...string) (string, error) {
	return b.binaries.get(name, func() (string, error) {
		binary := filepath.Join(b.dir, name)
		args := append(command, "-ldflags=-s -w", "-overlay="+b.overlay, "-o", binary, pkg)
		if _, err := b.goCommand(args...); err != nil {
			return "", fmt.Errorf("%s does not compile: %w", pkg, err)
		}
		return binary, nil
	})
}

// run runs a rig. An error means that its tests have neither passed nor failed.
func (b *build) run(r rig) (outcome, error) {
	name := strings.ReplaceAll(strings.TrimPrefix(r.pkg, "./"), "/", "-") + ".test"
	binary, err := b.compile(name, r.pkg, "test", "-c", "-vet=off")
	if err != nil {
		return outcome{}, err
	}
	if !r.processes {
		return b.execute(binary, r)
	}

	flotilla, err := b.compile("flotilla", "./cmd/flotilla", "build")
	if err != nil {
		return outcome{}, err
	}
	// A failed history keeps its data, which should go with the binaries.
	return b.execute(binary, r, "FLOTILLA_BIN="+flotilla, "TMPDIR="+b.dir)
}

func (b *build) execute(binary string, r rig, env ...string) (outcome, error) {
	ctx, cancel := context.WithTimeout(context.Background(), rigTimeout)
	defer cancel()

	// A bug may allocate without end, so the rig's memory is limited.
	args := append([]string{"-c", `ulimit -d 6000000; exec "$0" "$@"`, binary}, r.flags()...)
	cmd := exec.CommandContext(ctx, "sh", args...)
	cmd.Dir = filepath.Join(b.repository, r.pkg)
	cmd.Env = append(cmd.Environ(), env...)
	cmd.WaitDelay = 10 * time.Second // a child of a crashed test may keep the output open

	began := time.Now()
	output, err := cmd.CombinedOutput()
	o := outcome{failed: err != nil, took: time.Since(began), output: output}
	o.timedOut = ctx.Err() != nil || bytes.Contains(output, []byte("panic: test timed out"))

	var exit *exec.ExitError
	switch {
	case err == nil && bytes.Contains(output, []byte("no tests to run")):
		return o, fmt.Errorf("%s has no test that matches %q", r.pkg, r.run)
	case err == nil, o.timedOut, errors.As(err, &exit) && exit.Exited():
		return o, nil
	default: // it has not started, or was killed from outside
		return o, fmt.Errorf("running %s: %w", r.pkg, err)
	}
}

// memo computes the value of each key once, also for concurrent callers.
type memo[T any] struct{ calls sync.Map }

func (m *memo[T]) get(key string, compute func() (T, error)) (T, error) {
	call, _ := m.calls.LoadOrStore(key, sync.OnceValues(compute))
	return call.(func() (T, error))()
}
