package containers

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// patience limits each wait for a condition.
const patience = 90 * time.Second

// site stands in for a container engine.
type site struct {
	t     *testing.T
	began time.Time
	dir   string
	image image
	root  string // the image's files

	network    *network
	lastHost   host
	containers map[string]*container // the latest of each name
}

func newSite(t *testing.T) *site {
	unix.Umask(0o022)
	s := &site{t: t, began: time.Now(), dir: t.TempDir(), image: readImage(t), network: newNetwork(t), lastHost: nameServer, containers: map[string]*container{}}
	s.root = s.mkdir(s.dir, "root")
	s.unpackImage()
	t.Cleanup(func() {
		for name, c := range s.containers {
			c.kill()
			if t.Failed() {
				log := readFile(t, c.logPath())
				t.Logf("the end of the log of %s:\n%s", name, log[max(0, len(log)-3000):])
			}
		}
	})
	return s
}

// unpackImage carries out the COPY instructions, with local files in place of the first stage.
func (s *site) unpackImage() {
	built := map[string]string{
		"/src/bin/flotilla":                  readFile(s.t, os.Getenv("FLOTILLA_BIN")),
		"/src/LICENSE":                       readFile(s.t, repository, "LICENSE"),
		"/etc/ssl/certs/ca-certificates.crt": "",
	}
	for _, c := range s.image.copies {
		target := filepath.Join(s.root, c.DestPath)
		if content, isFile := built[c.SourcePaths[0]]; isFile {
			s.write(target, content, 0o755)
		} else {
			require.Equal(s.t, []string{"/empty"}, c.SourcePaths)
			s.mkdir(target)
		}
		if c.Chown != "" {
			uid, gid := s.parseUser(c.Chown)
			require.NoError(s.t, os.Chown(target, uid, gid))
		}
	}
	for _, file := range []string{"etc/hosts", "etc/resolv.conf"} { // the engine mounts them
		s.write(filepath.Join(s.root, file), "", 0o644)
	}
	s.mkdir(s.root, "proc")
}

func (s *site) parseUser(text string) (uid, gid int) {
	_, err := fmt.Sscanf(text, "%d:%d", &uid, &gid)
	require.NoError(s.t, err)
	return uid, gid
}

func (s *site) mkdir(path ...string) string {
	dir := filepath.Join(path...)
	require.NoError(s.t, os.MkdirAll(dir, 0o755))
	return dir
}

func (s *site) write(path, content string, mode os.FileMode) string {
	s.mkdir(filepath.Dir(path))
	require.NoError(s.t, os.WriteFile(path, []byte(content), mode))
	return path
}

func (s *site) logf(format string, args ...any) {
	s.t.Helper()
	s.t.Logf("%5.1fs %s", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

// await repeats try until it succeeds. No server may exit by itself meanwhile.
func (s *site) await(what string, try func() error) {
	s.t.Helper()
	s.awaitWithin(patience, what, try)
}

func (s *site) awaitWithin(limit time.Duration, what string, try func() error) {
	s.t.Helper()
	for deadline := time.Now().Add(limit); ; {
		err := try()
		for name, c := range s.containers {
			require.True(s.t, c.removed || c.mayExit || c.running(), "%s has exited", name)
		}
		if err == nil {
			return
		}
		require.True(s.t, time.Now().Before(deadline), "%s: %v", what, err)
		time.Sleep(150 * time.Millisecond) //sleep: polls a condition
	}
}

// newHost returns an address that no container has had.
func (s *site) newHost() host {
	s.lastHost++
	return s.lastHost
}

// startAll starts containers in a random order. Each must be live before the next one starts, and
// before any of their names resolves to the new address.
func (s *site) startAll(plans []plan) {
	var order []string
	for _, i := range rand.Perm(len(plans)) {
		s.start(plans[i], s.newHost())
		order = append(order, plans[i].name)
	}
	s.logf("started %s", strings.Join(order, ", "))
	for _, name := range order {
		if c := s.containers[name]; !c.namedWhenReady {
			c.publish()
		}
	}
}

func (s *site) awaitAllReady() {
	for _, c := range s.containers {
		c.awaitReady()
	}
	s.logf("all are ready")
}

// restartAll ends all containers at once with a signal, and starts them again.
func (s *site) restartAll(signal unix.Signal) {
	old := slices.Collect(maps.Values(s.containers))
	for _, c := range old {
		require.NoError(s.t, c.process.Process.Signal(signal))
	}
	var plans []plan
	for _, c := range old {
		c.remove(signal)
		plans = append(plans, c.plan)
	}
	s.startAll(plans)
	s.awaitAllReady()
}
