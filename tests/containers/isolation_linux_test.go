package containers

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const isolatedVariable = "CONTAINERS_TEST_ISOLATED"

// The main thread must never enter the namespaces of a container.
func init() { runtime.LockOSThread() }

// isolated runs a test in a new process with its own network and mounts. That process is the first
// of a PID namespace, so that no container outlives it.
func isolated(t *testing.T, test func(*site)) {
	if os.Getenv(isolatedVariable) != "" && os.Getpid() == 1 {
		test(newSite(t))
		return
	}
	if os.Getenv("FLOTILLA_BIN") == "" || os.Getuid() != 0 {
		t.Skip("UNTESTED: this test needs root and FLOTILLA_BIN; run make campaign NAME=containers")
	}
	t.Parallel()
	c := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", fmt.Sprint("-test.short=", testing.Short()),
		"-test.timeout="+flag.Lookup("test.timeout").Value.String())
	c.Env = append(os.Environ(), isolatedVariable+"=1")
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNET, Unshareflags: unix.CLONE_NEWNS}
	out, err := c.CombinedOutput()
	if errors.Is(err, unix.EPERM) {
		t.Skip("UNTESTED: this machine does not permit new namespaces")
	}
	t.Logf("\n%s", out)
	require.NoError(t, err)
}

// sandbox is a thread with its own network, mounts and host name. Processes that it starts inherit
// them. Closing the channel ends the thread.
type sandbox chan func()

func newSandbox() (sandbox, error) {
	s := make(sandbox)
	go func() {
		runtime.LockOSThread()
		for f := range s {
			f()
		}
	}()
	return s, s.do(func() error { return unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWUTS) })
}

func (s sandbox) do(f func() error) error {
	result := make(chan error)
	s <- func() { result <- f() }
	return <-result
}
