package readme

import (
	"context"
	"flag"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/flotillakv/flotilla/tests/machines"
	"github.com/flotillakv/flotilla/tests/process"
)

var withSystemd = flag.Bool("systemd", false, "run the tests that boot systemd in namespaces, which needs root")

// A workstation is the administrator's machine. It has the files of the package, and so have its hosts.
type workstation struct {
	*testing.T
	*machines.Workstation
}

func newWorkstation(t *testing.T) *workstation {
	if !*withSystemd {
		t.Skip("SKIPPED: `make campaign NAME=production` runs this")
	}
	binary := needBinary(t)
	t.Parallel()

	w := &workstation{t, machines.Start(t, t.TempDir())}
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := w.try(`for host in $(ls /hosts); do
				echo "the journal of $host ends with:"
				ssh root@$host journalctl -n 25 --no-hostname | cut -c-400
			done`)
			t.Log(out)
		}
	})

	w.run("mkdir /etc/flotilla")
	w.install(binary)
	w.copyAll("deploy/systemd/*", "/usr/lib/systemd/system", 0o644)
	w.copyAll("deploy/config/*.toml", "/etc/flotilla", 0o644)
	w.copyAll("tools/packages/scripts/*", "/usr/bin", 0o755)
	w.run("postinstall.sh && install -d -o flotilla /mnt/backups")
	return w
}

// copyAll copies files of the repository to a directory of the workstation.
func (w *workstation) copyAll(pattern, dir string, mode fs.FileMode) {
	root, err := process.Root()
	check(w.T, err)
	files, err := filepath.Glob(filepath.Join(root, pattern))
	check(w.T, err)

	for _, file := range files {
		check(w.T, w.Copy(file, filepath.Join(dir, filepath.Base(file)), mode))
	}
}

// install replaces the binary on all machines, as a package does. Running servers keep theirs.
func (w *workstation) install(binary string) {
	w.Helper()
	check(w.T, w.Copy(binary, "/usr/bin/flotilla", 0o755))
	w.run(`for host in $(ls /hosts); do
			scp /usr/bin/flotilla root@$host:
			ssh root@$host install flotilla /usr/bin
		done`)
}

// try runs a script in root's home directory, with what earlier scripts have exported.
func (w *workstation) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), longestCommand)
	defer cancel()

	out, err := w.Command(ctx, keepExports+script).CombinedOutput()
	return string(out), err
}
