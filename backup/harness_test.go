package backup

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestMain(m *testing.M) {
	fileRowBytes, regionBytes = 64<<10, 100<<10 // so that little data makes many files and regions
	sortBytes, stallCheck = 64<<10, 200*time.Millisecond
	checkInterval, pollInterval = 500*time.Millisecond, 20*time.Millisecond
	if !testlength.Race {
		// The tests mostly wait for closed times. The command line is read later, and overrides this.
		_ = flag.Set("test.parallel", "4")
	}
	os.Exit(m.Run())
}

// site is a cluster of one store, and a machine on which jobs run.
type site struct {
	*testcluster.Cluster
	t       *testing.T
	address Cluster
	conn    *remote.Connection
	options Options
	notes   []string
}

func newSite(t *testing.T, transactional bool, options ...testcluster.Option) *site {
	testlength.SkipIfShort(t)
	s := &site{t: t, Cluster: testcluster.Start(t, append([]testcluster.Option{testcluster.Stores(1)}, options...)...)}
	s.address = Cluster{Endpoints: []string{s.Endpoint()}}
	s.options = Options{StateDir: t.TempDir(), Notify: func(text string) { s.notes = append(s.notes, text) }}
	var err error
	s.conn, err = s.address.connect(t.Context())
	require.NoError(t, err)
	t.Cleanup(s.conn.Close)
	s.conn.Transactional = transactional
	return s
}

// skipIfShort also spares the race detector a test that starts no other goroutines than the rest do.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs without -short")
	}
}

// bothKinds runs a test for raw and for transactional keys.
func bothKinds(t *testing.T, test func(t *testing.T, transactional bool)) {
	t.Parallel()
	for name, transactional := range map[string]bool{"raw": false, "transactional": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, transactional)
		})
	}
}

// sample returns sorted rows of about 250 bytes.
func sample(prefix string, n int) (rows []bulk.Row) {
	random := rand.NewChaCha8([32]byte{})
	for i := range n {
		value := make([]byte, i*37%500)
		_, _ = random.Read(value)
		rows = append(rows, bulk.Row{Key: fmt.Appendf(nil, "%s%05d", prefix, i), Value: value})
	}
	return rows
}

func row(key, value string) bulk.Row { return bulk.Row{Key: []byte(key), Value: []byte(value)} }

func (s *site) write(rows ...bulk.Row) {
	s.t.Helper()
	for batch := range slices.Chunk(rows, 500) {
		require.NoError(s.t, s.conn.Write(s.t.Context(), batch))
	}
}

func (s *site) remove(key string) {
	if s.conn.Transactional {
		require.NoError(s.t, s.Client().Update(s.t.Context(), func(tx *client.Tx) error { return tx.Delete([]byte(key)) }))
	} else {
		require.NoError(s.t, s.Client().Delete(s.t.Context(), []byte(key)))
	}
}

func (s *site) split(keys ...string) {
	for _, key := range keys {
		require.NoError(s.t, s.conn.Split(s.t.Context(), [][]byte{[]byte(key)}))
	}
}

func (s *site) rows(prefix string) (rows []bulk.Row) {
	s.t.Helper()
	for row, err := range s.conn.Rows(s.t.Context(), 0, []byte(prefix), base.PrefixEnd([]byte(prefix))) {
		require.NoError(s.t, err)
		rows = append(rows, row)
	}
	return rows
}

// requireRows does not print a difference, which would take minutes.
func (s *site) requireRows(prefix string, want []bulk.Row) {
	s.t.Helper()
	got := s.rows(prefix)
	require.Equal(s.t, len(want), len(got), "number of rows")
	for i := range want {
		require.True(s.t, equal(want[i], got[i]) && want[i].Expires == got[i].Expires, "row %d: want %q, got %q", i, want[i].Key, got[i].Key)
	}
}

func (s *site) create(url string, o CreateOptions) Info {
	s.t.Helper()
	o.Options = s.options
	info, err := Create(s.t.Context(), s.address, url, o)
	require.NoError(s.t, err)
	return info
}

func (s *site) restore(url string, o RestoreOptions) (Restored, error) {
	o.Options = s.options
	return Restore(s.t.Context(), s.address, url, o)
}

// stoppingAt returns a context and options for a job that is canceled when it has come some way.
func (s *site) stoppingAt(step string, bytes uint64) (context.Context, Options) {
	ctx, cancel := context.WithCancel(s.t.Context())
	s.t.Cleanup(cancel)
	o := s.options
	o.Parallel, o.Progress = 1, func(p Progress) {
		if p.Step == step && p.Bytes >= bytes {
			cancel()
		}
	}
	return ctx, o
}

func (s *site) interruptCreate(url string, o CreateOptions) {
	s.t.Helper()
	var ctx context.Context
	ctx, o.Options = s.stoppingAt("copying", 200<<10)
	_, err := Create(ctx, s.address, url, o)
	require.ErrorIs(s.t, err, context.Canceled)
}

func (s *site) WithAPI(do func(context.Context, *admin.Client) error) {
	s.t.Helper()
	require.NoError(s.t, s.conn.WithAPI(s.t.Context(), do))
}

// holds returns the number of barriers and service safe points.
func (s *site) holds() (n int) {
	s.WithAPI(func(ctx context.Context, api *admin.Client) error {
		gc, _, err := api.GC(ctx)
		if err == nil {
			n = len(gc.Holds)
		}
		return err
	})
	return n
}

// filesOf returns the files of a backup, relative to its directory's parent.
func filesOf(t *testing.T, dir, id string) (names []string) {
	entries, err := os.ReadDir(filepath.Join(dir, id))
	require.NoError(t, err)
	for _, e := range entries {
		names = append(names, id+"/"+e.Name())
	}
	return names
}

func statesOf(t *testing.T, url string) (states []State) {
	entries, err := List(t.Context(), url)
	require.NoError(t, err)
	for _, e := range entries {
		states = append(states, e.State)
	}
	return states
}

func newKey(t *testing.T) (identities, recipients []string) {
	identity, recipient, err := NewKey()
	require.NoError(t, err)
	return []string{identity}, []string{recipient}
}

func inAnHour() int64 { return time.Now().Add(time.Hour).Unix() }

// requireOnlyMemos fails if a job has left a journal or a temporary file.
func (s *site) requireOnlyMemos() {
	s.t.Helper()
	left, err := os.ReadDir(s.options.StateDir)
	require.NoError(s.t, err)
	for _, f := range left {
		require.Regexp(s.t, "^(destination|chain)-", f.Name())
	}
}
