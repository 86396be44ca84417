package fulldisk_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

// insideVariable names the test that runs in a mount name space of its own.
const insideVariable = "FLOTILLA_TEST_FULLDISK"

// apart runs a test again, as a process that may mount, and that may die of a signal. It
// returns true inside of that process.
func apart(t *testing.T) bool {
	if os.Getenv(insideVariable) == t.Name() {
		return true
	}
	for _, tool := range []string{"mkfs.ext4", "mount"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("UNTESTED: no small disk can be made here: %v", err)
		}
	}
	if os.Geteuid() != 0 {
		t.Skip("UNTESTED: no small disk can be mounted here: that needs root")
	}
	c := exec.Command(os.Args[0], "-test.v", "-test.run", "^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	binary, err := process.Binary() // built once for all processes
	require.NoError(t, err)
	c.Env = append(os.Environ(), insideVariable+"="+t.Name(), process.BinaryVariable+"="+binary)
	c.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := c.CombinedOutput()
	switch {
	case os.IsPermission(err):
		t.Skipf("UNTESTED: no small disk can be mounted here: %v", err)
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP"):
		t.Skip(string(out))
	}
	return false
}

// mount makes a disk of so many MiB. It is gone with the process.
func mount(t *testing.T, dir string, mib int64) {
	t.Helper()
	image := filepath.Join(t.TempDir(), "image")
	f, err := os.Create(image)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(mib<<20))
	require.NoError(t, f.Close())
	out, err := exec.Command("mkfs.ext4", "-q", "-m", "0", image).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NoError(t, os.MkdirAll(dir, 0o700))
	if out, err := exec.Command("mount", "-o", "loop", image, dir).CombinedOutput(); err != nil {
		t.Skipf("UNTESTED: no small disk can be mounted here: %v: %s", err, out)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // else the end of the name space does it
}

func fillerOf(disk string) string { return filepath.Join(disk, "lost+found", "filler") }

// fill takes all that a disk has left.
func fill(t *testing.T, disk string) {
	t.Helper()
	f, err := os.Create(fillerOf(disk))
	require.NoError(t, err)
	defer f.Close()
	for size := 1 << 20; size >= 512; size /= 2 {
		for err = nil; err == nil; _, err = f.Write(make([]byte, size)) {
		}
		require.ErrorIs(t, err, syscall.ENOSPC)
	}
	require.NoError(t, f.Sync())
}

func TestMain(m *testing.M) {
	code := m.Run()
	process.Forget()
	os.Exit(code)
}
