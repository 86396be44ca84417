package readme

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

var withSystemd = flag.Bool("systemd", false, "run the tests that boot systemd in namespaces, which needs root")

// machineEnv is all that the machines get of an environment.
var machineEnv = []string{"PATH=/usr/sbin:/usr/bin", "HOME=/root"}

// A workstation is the administrator's machine. Its network has the hosts 10.0.0.1 to 10.0.0.9,
// also called host1.test to host9.test, and no way out. The scripts in testdata/machines build them.
type workstation struct {
	*testing.T
	pid int // of its first process
}

func newWorkstation(t *testing.T) *workstation {
	if !*withSystemd {
		t.Skip("SKIPPED: `make production` runs this")
	}
	binary := needBinary(t)
	t.Parallel()
	root, err := process.Root()
	check(t, err)

	script := filepath.Join(root, "tests/readme/testdata/machines/workstation")
	first := exec.Command("sh", script, t.TempDir(), root, binary, newCgroup(t))
	first.Env, first.Stderr = machineEnv, t.Output()
	first.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	input, err := first.StdinPipe()
	check(t, err)
	output, err := first.StdoutPipe()
	check(t, err)

	check(t, first.Start())
	t.Cleanup(func() { check(t, errors.Join(input.Close(), first.Wait())) })
	if line, err := bufio.NewReader(output).ReadString('\n'); line != "ready\n" {
		t.Fatalf("the workstation has not started: %q, %v", line, err)
	}

	w := &workstation{T: t, pid: first.Process.Pid}
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := w.try(`for host in $(ls /hosts); do
				echo "the journal of $host ends with:"
				ssh root@$host journalctl -n 25 --no-hostname | cut -c-400
			done`)
			t.Log(out)
		}
	})
	return w
}

// newCgroup creates a cgroup below the test's own, for systemd to track its services in.
func newCgroup(t *testing.T) string {
	find := func(file, pattern string) string {
		text, err := os.ReadFile(file)
		check(t, err)
		m := regexp.MustCompile(pattern).FindSubmatch(text)
		if m == nil {
			t.Fatalf("systemd needs version 2 of cgroups, which %s lacks", file)
		}
		return string(m[1])
	}
	own := find("/proc/mounts", ` (/\S+) cgroup2 `) + find("/proc/self/cgroup", `(?m)^0::(.*)`)
	cgroup, err := os.MkdirTemp(own, "flotilla-test-")
	check(t, err)

	t.Cleanup(func() {
		var dirs []string
		check(t, filepath.WalkDir(cgroup, func(name string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, name)
			}
			return err
		}))

		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		for _, dir := range slices.Backward(dirs) {
			check(t, process.Poll(ctx, 50*time.Millisecond, func() error { return os.Remove(dir) }))
		}
	})
	return cgroup
}

// try runs a script in root's home directory, with what earlier scripts have exported.
func (w *workstation) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), longestCommand)
	defer cancel()

	script = "set -eu\numask 022\ncd\n" + keepExports + script
	typed := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(w.pid),
		"--pid", "--net", "--mount", "sh", "-c", script)
	typed.Env, typed.WaitDelay = machineEnv, time.Second
	out, err := typed.CombinedOutput()
	return string(out), err
}
