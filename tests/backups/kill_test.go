package backups

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/s3test"
	"github.com/flotillakv/flotilla/kv/bulk"
)

const (
	files       = 5
	rowsPerFile = 3000 // several batches
)

// fill writes a region for each file. Some raw values expire.
func (s *site) fill() {
	for f := range files {
		var rows []bulk.Row
		for i := f * rowsPerFile; i < (f+1)*rowsPerFile; i++ {
			rows = append(rows, bulk.Row{Key: key(i), Value: fmt.Append(nil, i), Expires: int64(i%2) * (time.Now().Unix() + 3600)})
		}
		require.NoError(s.t, s.Write(s.ctx, rows))
		require.NoError(s.t, s.Split(s.ctx, [][]byte{rows[0].Key}))
	}
}

// killer kills a command twice at each file that it asks for with a method: before the request has
// an effect, and after.
type killer struct {
	method string

	mu      sync.Mutex
	process *os.Process
	asked   map[string]int // by the file's name
}

func (k *killer) choose(r *http.Request) s3test.Fault {
	k.mu.Lock()
	defer k.mu.Unlock()
	name, victim := path.Base(r.URL.Path), k.process
	// A restore reads the index and the manifest in every run, before it writes anything.
	if r.Method != k.method || k.method == http.MethodGet && !strings.HasPrefix(name, "rows-") {
		return nil
	}
	k.asked[name]++
	switch asked := k.asked[name]; {
	case asked > 2:
		return nil
	case asked == 2 && k.method == http.MethodGet:
		return func(w http.ResponseWriter, r *http.Request, service http.Handler) {
			service.ServeHTTP(w, r)
			time.AfterFunc(10*time.Millisecond, func() { _ = victim.Kill() }) // while it loads the file
		}
	default:
		return func(_ http.ResponseWriter, r *http.Request, service http.Handler) {
			if asked == 2 {
				service.ServeHTTP(httptest.NewRecorder(), r)
			}
			_ = victim.Kill()
			panic(http.ErrAbortHandler)
		}
	}
}

// repeat runs a command until it is no longer killed, and returns the number of kills.
func (k *killer) repeat(s *site, afterKill func(), args ...string) (kills int) {
	for ; ; kills++ {
		cmd := s.command(args...)
		k.mu.Lock()
		err := cmd.Start()
		k.process = cmd.Process
		k.mu.Unlock()
		require.NoError(s.t, err)
		if err = cmd.Wait(); err == nil {
			return kills
		}
		require.Equal(s.t, -1, cmd.ProcessState.ExitCode(), "after %d kills: %s", kills, cmd.Stderr)
		afterKill()
	}
}

func TestKilledAtEveryFile(t *testing.T) {
	bothKinds(t, func(t *testing.T, transactional bool) {
		service := s3test.Start(t)
		from, to := newSite(t, transactional, "badger", service.Env()...), newSite(t, transactional, "pebble", service.Env()...)
		from.fill()
		want := from.run("kv", "export", "-")
		undisturbed := t.TempDir()
		from.run("backup", "create", undisturbed)

		k := &killer{method: http.MethodPut, asked: map[string]int{}}
		service.Inject(k.choose)
		kills := k.repeat(from, func() {
			if transactional { // the backup keeps the moment of its first run
				require.NoError(t, from.Write(from.ctx, []bulk.Row{{Key: key(files*rowsPerFile - 1), Value: []byte("later")}}))
			}
		}, "backup", "create", service.URL, "--parallel=1", "--rate-limit=0")
		require.Equal(t, 2*(files+2), kills)
		ids, _ := os.ReadDir(undisturbed)
		same, _ := os.ReadDir(path.Join(undisturbed, ids[0].Name()))
		for _, f := range same {
			require.Contains(t, k.asked, f.Name(), "a name has the hash of its file")
		}
		require.Equal(t, 1, strings.Count(from.run("backup", "list", service.URL), "complete"))
		require.NotContains(t, from.run("gc", "show"), "backup-")
		require.Contains(t, from.run("status"), "the last backup")

		k = &killer{method: http.MethodGet, asked: map[string]int{}}
		service.Inject(k.choose)
		kills = k.repeat(to, func() {}, "restore", service.URL, "--parallel=1", "--rate-limit=1MiB", "--skip-verify") // so the kills hit the load
		require.GreaterOrEqual(t, kills, files+1)
		require.True(t, want == to.run("kv", "export", "-"), "the restored cluster has other rows")
	})
}

func TestAServiceThatFailsAndAnEncryptedBackup(t *testing.T) {
	t.Parallel()
	service := s3test.Start(t)
	s := newSite(t, true, "badger", service.Env()...)
	s.fill()
	secret := path.Join(t.TempDir(), "key")
	public := strings.TrimSpace(s.run("backup", "keygen", secret))
	service.Inject(s3test.Every(4, s3test.SlowDown, s3test.Reset, s3test.LoseResponse, s3test.CutShort))
	for range 2 {
		s.run("backup", "create", service.URL, "--recipient", public)
	}
	require.Equal(t, 1, strings.Count(s.run("backup", "prune", service.URL, "--keep=1"), "removed"))
	require.Contains(t, s.run("backup", "verify", service.URL, "--identity", secret), "is intact: 15000 keys")
	require.Contains(t, s.run("restore", service.URL, "--identity", secret, "--to-prefix=copy/"), "15000 keys")
}
