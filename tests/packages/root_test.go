//go:build linux

package packages

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var library = regexp.MustCompile(`(/\S+) \(0x`)

// newRoot returns a root with nothing but a few of this machine's programs, for the package's
// scripts. It has rm, so that a script could delete data. Its systemctl records its arguments.
func newRoot(t *testing.T) string {
	require.Zero(t, os.Geteuid(), "only root can install packages, even in a temporary directory")
	root := t.TempDir()
	files := []string{"/bin/sh"}
	for _, name := range []string{"getent", "groupadd", "useradd", "install", "rm"} {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		files = append(files, path)
	}
	for _, m := range library.FindAllStringSubmatch(run(t, "ldd", files...), -1) {
		files = append(files, m[1])
	}
	slices.Sort(files)
	run(t, "cp", append([]string{"--parents", "--dereference", "-t", root}, slices.Compact(files)...)...)
	write(t, root+"/etc/passwd", "root:x:0:0::/:/bin/sh\n")
	write(t, root+"/etc/group", "root:x:0:\n")
	write(t, root+"/dev/null", "")
	write(t, root+"/usr/bin/systemctl", "#!/bin/sh\necho \"$*\" >>/systemctl.log\n")
	run(t, "mkdir", "-p", root+"/run/systemd/system", root+"/var/lib", root+"/tmp")
	run(t, "chmod", "-R", "755", root)
	run(t, "chmod", "1777", root+"/tmp")
	return root
}

// asFlotilla runs a command in the root, as the user that the package has created.
func asFlotilla(t *testing.T, root string, command ...string) string {
	t.Helper()
	ids := regexp.MustCompile(`(?m)^flotilla:[^:]*:(\d+:\d+):`).FindStringSubmatch(read(t, root+"/etc/passwd"))
	require.NotNil(t, ids, "there is no user flotilla")
	return run(t, "env", append([]string{"TMPDIR=/tmp", "chroot", "--userspec=" + ids[1], root}, command...)...)
}
