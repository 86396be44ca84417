package backups

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/s3test"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// added is a line of JSON from backup follow or backup create --incremental.
type added struct {
	Backup      struct{ ID string }
	Layer       int
	Timestamp   client.Timestamp `json:",string"`
	Changes     int
	StoredBytes int `json:"stored_bytes"`
	Hold        string
}

func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(text), &v), text)
	return v
}

func (s *site) incremental(args ...string) added {
	s.t.Helper()
	return decode[added](s.t, s.run(append([]string{"backup", "create", "--incremental", "-o=json"}, args...)...))
}

func (s *site) start(args ...string) *process.Process {
	p, err := process.Start(process.Command{Name: args[0], Dir: s.t.TempDir(), Path: s.binary, Args: args, Env: s.env})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = p.Kill() })
	return p
}

// awaitLayer reads the output of backup follow until the chain has reached a time.
func (s *site) awaitLayer(follow *process.Process, at client.Timestamp) added {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, 2*time.Minute)
	defer cancel()
	for {
		line, err := follow.Line(ctx)
		require.NoError(s.t, err)
		if a := decode[added](s.t, line); a.Timestamp >= at {
			return a
		}
	}
}

func (s *site) await(condition func() error) {
	s.t.Helper()
	wait.NoError(s.t, "the progress of the backup or the cluster", condition)
}

// fails returns all that a command prints before it ends with an exit code.
func (s *site) fails(code int, args ...string) string {
	s.t.Helper()
	cmd := s.command(args...)
	out, _ := cmd.Output()
	text := fmt.Sprint(string(out), cmd.Stderr)
	require.Equal(s.t, code, cmd.ProcessState.ExitCode(), "%v: %s", args, text)
	return text
}

func (s *site) now() client.Timestamp {
	now, err := s.Now(s.ctx)
	require.NoError(s.t, err)
	return now
}

// moment is what a cluster held at a timestamp.
type moment struct {
	at   client.Timestamp
	rows map[string]string
}

// change adds a key, overwrites one and deletes one, and appends the result to a history.
func (s *site) change(history []moment) []moment {
	n, rows := len(history), map[string]string{}
	if n > 0 {
		rows = maps.Clone(history[n-1].rows)
	}
	puts, gone := [][]byte{key(0), key(n + 3)}, key(n+1)
	s.await(func() error { // on a busy machine, a transaction may outlast a short gc.life-time
		return s.KV.Update(s.ctx, func(tx *client.Tx) error {
			for _, k := range puts {
				rows[string(k)] = fmt.Sprint(n)
				if err := tx.Put(k, fmt.Append(nil, n)); err != nil {
					return err
				}
			}
			delete(rows, string(gone))
			return tx.Delete(gone)
		})
	})
	return append(history, moment{s.now(), rows})
}

// restoring returns the arguments that restore a moment under a prefix of its own.
func (m moment) restoring(url string) []string {
	return []string{"restore", url, fmt.Sprint("--at=", uint64(m.at)), "--to-prefix=" + m.prefix()}
}

func (m moment) prefix() string { return fmt.Sprint(uint64(m.at), "/") }

func (s *site) requireRestored(m moment) {
	s.t.Helper()
	rows, prefix := map[string]string{}, []byte(m.prefix())
	for row, err := range s.Rows(s.ctx, s.now(), prefix, base.PrefixEnd(prefix)) {
		require.NoError(s.t, err)
		rows[string(row.Key[len(prefix):])] = string(row.Value)
	}
	require.Equal(s.t, m.rows, rows)
}

// killAt runs a command, and kills it at its nth request that begins like "GET rows-", before or after
// that has had its effect.
func (s *site) killAt(service *s3test.Server, request string, n int, after bool, args ...string) {
	s.t.Helper()
	var requests atomic.Int64
	reached, killed := make(chan struct{}), make(chan struct{})
	reach := sync.OnceFunc(func() { close(reached) })
	service.Inject(func(r *http.Request) s3test.Fault {
		if !strings.HasPrefix(r.Method+" "+filepath.Base(r.URL.Path), request) || requests.Add(1) < int64(n) {
			return nil
		}
		return func(_ http.ResponseWriter, r *http.Request, service http.Handler) {
			if after {
				service.ServeHTTP(httptest.NewRecorder(), r)
			}
			reach()
			<-killed
			panic(http.ErrAbortHandler)
		}
	})
	defer service.Inject(func(*http.Request) s3test.Fault { return nil })
	defer close(killed)
	p := s.start(args...)
	select {
	case <-p.Ended():
		s.t.Fatalf("%v has ended: %s", args, p.Tail(20))
	case <-s.ctx.Done():
		s.t.Fatalf("%v hangs: %s", args, p.Tail(20))
	case <-reached:
	}
	require.NoError(s.t, p.Kill())
}

// awaitRoundAfter waits for a round of garbage collection that would pass a time, if nothing held it.
func (s *site) awaitRoundAfter(at client.Timestamp) {
	s.await(func() error {
		if s.now().Time().Sub(at.Time()) <= shortLife {
			return fmt.Errorf("%v is within gc.life-time", at)
		}
		_, _, err := s.cluster.Admin().RunGC(s.ctx)
		return err
	})
}

const shortLife = time.Second

func TestFollowAndRestoreAreKilledWhileGarbageIsCollected(t *testing.T) {
	t.Parallel()
	service := s3test.Start(t)
	from := newSite(t, true, "badger", append(service.Env(), fmt.Sprint("FLOTILLA_GC_LIFE_TIME=", shortLife), "FLOTILLA_GC_POLL_INTERVAL=1s")...)
	history := from.change(nil)
	require.NoError(t, from.Split(from.ctx, [][]byte{key(1)})) // two files, so that a restore can be half done
	first := from.incremental(service.URL)
	history[0].at = first.Timestamp

	follow := []string{"backup", "follow", service.URL, "--interval=100ms", "-o=json"}
	for i := range 4 { // at the file of changes, and at the manifest
		history = from.change(from.change(history))
		from.killAt(service, "PUT", 1+i/2, i%2 == 1, follow...)
		from.awaitRoundAfter(first.Timestamp)
	}
	history = from.change(from.change(history))
	end := history[len(history)-1]
	from.awaitRoundAfter(end.at)
	p := from.start(follow...)
	require.Equal(t, first.Backup, from.awaitLayer(p, end.at).Backup, "the chain continues")
	require.NoError(t, p.Stop(time.Minute))
	require.Contains(t, string(p.Tail(2)), "flotilla backup release")
	require.Contains(t, from.run("backup", "verify", service.URL), "layers is intact")

	to := newSite(t, true, "pebble", service.Env()...)
	for i := 0; i < len(history)-1; i += 3 {
		to.run(history[i].restoring(service.URL)...)
		to.requireRestored(history[i])
	}
	restore := append(end.restoring(service.URL), "--parallel=1", "--skip-verify") // so the kills hit the load
	to.killAt(service, "GET changes-", 1, false, restore...)
	to.killAt(service, "GET rows-", 1, false, restore...)
	to.killAt(service, "GET rows-", 2, false, restore...)
	require.Contains(t, to.fails(4, append(restore, fmt.Sprint("--at=", uint64(history[1].at)))...), "unfinished restore")
	to.run(restore...)
	to.requireRestored(end)

	require.Contains(t, from.run("backup", "release", service.URL), first.Backup.ID)
	require.NotContains(t, from.run("gc", "show"), "backup-")
	require.Zero(t, from.incremental(service.URL).Layer, "the chain has no hold")
	require.Contains(t, from.run("backup", "verify", service.URL), "gap: the times between")
	require.Contains(t, from.run("backup", "prune", service.URL, "--keep=1"), "removed backup "+first.Backup.ID+" with ")
	require.NotContains(t, from.run("backup", "list", service.URL), first.Backup.ID)
}

func filesIn(t *testing.T, dir string) (names []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names
}

func TestEachFileOfAChainIsDamagedOrRemoved(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true, "badger"), t.TempDir()
	var history []moment
	for range 3 {
		history = s.change(history)
		s.incremental(dir, "--prefix=key/")
	}
	for i, name := range filesIn(t, dir) {
		path := filepath.Join(dir, name)
		intact, err := os.ReadFile(path)
		require.NoError(t, err)
		damaged := bytes.Clone(intact)
		damaged[len(damaged)/2] ^= 1
		for j, harm := range []func() error{func() error { return os.WriteFile(path, damaged, 0o600) }, func() error { return os.Remove(path) }} {
			require.NoError(t, harm())
			if j == 1 && strings.HasSuffix(name, "layer-00000002") { // this looks like a job that was killed
				require.Contains(t, s.run("backup", "verify", dir), "with 1 layer is intact")
				require.Contains(t, s.fails(4, history[2].restoring(dir)...), "no backup has the time")
				continue
			}
			require.Contains(t, s.fails(4, "backup", "verify", dir), name)
			require.Contains(t, s.fails(4, "restore", dir, fmt.Sprintf("--to-prefix=failed/%d/%d/", i, j)), name)
		}
		require.NoError(t, os.WriteFile(path, intact, 0o600))
	}
	require.Contains(t, s.run("backup", "verify", dir), "with 2 layers is intact")
}

// stalled returns the text of the finding backup-stalled, or "".
func (s *site) stalled() (text string) {
	s.await(func() error {
		list, _, err := s.cluster.Admin().Findings(s.ctx)
		if err != nil {
			return err
		}
		for _, f := range list.Findings {
			if f.Code == "backup-stalled" {
				text = f.Text
			}
		}
		return nil
	})
	return text
}

func TestAKilledFollowIsReportedAlsoByARestartedScheduler(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true, "badger"), t.TempDir()
	s.change(nil)
	follow := []string{"backup", "follow", dir, "--interval=100ms", "-o=json"}
	for life, text := 6*time.Second, ""; text == ""; life *= 3 { // on a busy machine, a short hold expires unseen
		require.Less(t, life, time.Minute, "no finding has appeared")
		p := s.start(append(follow, fmt.Sprint("--chain-hold=", life))...)
		last := s.awaitLayer(p, 0)
		require.Equal(t, extpb.HoldName(last.Backup.ID, true), last.Hold)
		require.NoError(t, p.Kill())
		expires := time.Now().Add(life)
		require.NoError(t, s.cluster.Scheduler.Kill())
		require.NoError(t, s.cluster.Scheduler.Restart())
		s.await(func() error {
			if text = s.stalled(); !strings.Contains(text, last.Backup.ID) && time.Now().Before(expires) {
				return errors.New("the chain has no finding")
			}
			return nil
		})
	}
	s.awaitLayer(s.start(follow...), s.now())
	require.Empty(t, s.stalled())
	require.NotContains(t, s.run("events"), "backup-", "the moves of a hold would flood the audit log")
}
