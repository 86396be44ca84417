package machines

import (
	"bufio"
	"context"
	"errors"
	"fmt"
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

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// environment is all that the machines get of one.
var environment = []string{"PATH=/usr/sbin:/usr/bin", "HOME=/root"}

// A Workstation is the administrator's machine.
type Workstation struct {
	pid int // of its first process
}

// Start builds a workstation in an empty directory. It ends with the test, and so do its hosts.
func Start(t *testing.T, dir string) *Workstation {
	root, err := process.Root()
	require.NoError(t, err)

	first := exec.Command("sh", filepath.Join(root, "tests/machines/scripts/workstation"), dir, newCgroup(t))
	first.Env, first.Stderr = environment, t.Output()
	first.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	input, err := first.StdinPipe()
	require.NoError(t, err)
	output, err := first.StdoutPipe()
	require.NoError(t, err)

	require.NoError(t, first.Start())
	t.Cleanup(func() { require.NoError(t, errors.Join(input.Close(), first.Wait())) })
	if line, err := bufio.NewReader(output).ReadString('\n'); line != "ready\n" {
		t.Fatalf("the workstation has not started: %q, %v", line, err)
	}
	return &Workstation{pid: first.Process.Pid}
}

// Command returns a command that runs a script in root's home directory.
func (w *Workstation) Command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(w.pid),
		"--pid", "--net", "--mount", "sh", "-c", "set -eu\numask 022\ncd\n"+script)
	cmd.Env, cmd.WaitDelay = environment, time.Second
	return cmd
}

// Copy copies a file of this machine to the workstation. A program that runs there keeps its old file.
func (w *Workstation) Copy(from, to string, mode fs.FileMode) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}

	to = fmt.Sprintf("/proc/%d/root%s", w.pid, to)
	return errors.Join(os.WriteFile(to+".new", content, mode), os.Chmod(to+".new", mode), os.Rename(to+".new", to))
}

// newCgroup creates a cgroup below the test's own, for systemd to track its services in.
func newCgroup(t *testing.T) string {
	find := func(file, pattern string) string {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		m := regexp.MustCompile(pattern).FindSubmatch(text)
		if m == nil {
			t.Fatalf("systemd needs version 2 of cgroups, which %s lacks", file)
		}
		return string(m[1])
	}
	own := find("/proc/mounts", ` (/\S+) cgroup2 `) + find("/proc/self/cgroup", `(?m)^0::(.*)`)
	cgroup, err := os.MkdirTemp(own, "flotilla-test-")
	require.NoError(t, err)

	t.Cleanup(func() {
		var dirs []string
		require.NoError(t, filepath.WalkDir(cgroup, func(name string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, name)
			}
			return err
		}))

		ctx, cancel := context.WithTimeout(context.Background(), wait.Deadline)
		defer cancel()
		for _, dir := range slices.Backward(dirs) {
			require.NoError(t, process.Poll(ctx, 50*time.Millisecond, func() error { return os.Remove(dir) }))
		}
	})
	return cgroup
}
