package server_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// startsOn is the directory on which a child of this test starts a scheduler: a panic of a
// library may come on any goroutine, and ends the process.
const startsOn = "FLOTILLA_TEST_DAMAGED"

// Whatever is wrong with etcd's files, a start says so and how to go on, or the scheduler runs.
func TestDamagedDatabaseIsTold(t *testing.T) {
	if dir := os.Getenv(startsOn); dir != "" {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		s, err := server.Start(ctx, server.Options{Config: config(dir), Host: server.Host{NoSync: true}})
		var damaged *datadir.Damaged
		switch {
		case errors.As(err, &damaged):
			fmt.Println("told:", err)
		case err != nil:
			t.Fatal("another error: ", err)
		default:
			stop(t, s)
			fmt.Println("runs")
		}
		os.Exit(0) // the check for leaks would wait for what etcd had begun when it gave up
	}
	dir := t.TempDir()
	r := newRig(t, config(dir))
	var writers errgroup.Group
	writers.SetLimit(64)
	for i := range 2600 { // etcd makes a snapshot after 2000 entries
		writers.Go(func() error {
			_, err := server.Database(r.Server).Put(t.Context(), fmt.Sprintf("/test/%d", i%300), "value")
			return err
		})
	}
	require.NoError(t, writers.Wait())
	stop(t, r.Server)

	member := filepath.Join("etcd", "member")
	db := filepath.Join(member, "snap", "db")
	cases := map[string]func(dir string) error{
		"no snap":  func(dir string) error { return os.RemoveAll(filepath.Join(dir, member, "snap")) },
		"no db":    func(dir string) error { return os.Remove(filepath.Join(dir, db)) },
		"empty db": func(dir string) error { return os.Truncate(filepath.Join(dir, db), 0) },
		"db cut":   func(dir string) error { return os.Truncate(filepath.Join(dir, db), 40_000) },
		"no wal":   func(dir string) error { return os.RemoveAll(filepath.Join(dir, member, "wal")) },
	}
	random := rand.New(rand.NewPCG(1, 1))
	overwriteIn := func(file string, count int) {
		pages := usedPages(t, filepath.Join(dir, file))
		for i := range count {
			at, n := pages[random.IntN(len(pages))]+random.IntN(64), []int{1, 16, 4096}[i%3]
			cases[fmt.Sprintf("%d bytes at %d of %s", n, at, filepath.Base(file))] = func(dir string) error {
				overwrite(t, filepath.Join(dir, file), int64(at), n)
				return nil
			}
		}
	}
	overwriteIn(db, rounds(18, 3))
	logs, err := filepath.Glob(filepath.Join(dir, member, "wal", "0*.wal"))
	require.NoError(t, err)
	overwriteIn(filepath.Join(member, "wal", filepath.Base(logs[0])), rounds(6, 3))

	told := 0
	for what, damage := range cases {
		copied := filepath.Join(t.TempDir(), "copy")
		require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
		require.NoError(t, damage(copied))
		c := exec.Command(os.Args[0], "-test.run", "TestDamagedDatabaseIsTold")
		c.Env = append(os.Environ(), startsOn+"="+copied, "GORACE=atexit_sleep_ms=0") // a second by default
		said, _ := c.CombinedOutput()                                                 // its first word is the result
		require.Regexp(t, "^(told|runs)", string(said), what)
		if strings.HasPrefix(string(said), "told") {
			told++
		}
		t.Logf("%s: %.300s", what, said)
	}
	require.Greater(t, told, len(cases)/2)
}

// usedPages returns where the parts of a file begin that are not empty.
func usedPages(t *testing.T, path string) (at []int) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for i := 0; i+4096 <= len(text); i += 4096 {
		if !bytes.Equal(text[i:i+4096], make([]byte, 4096)) {
			at = append(at, i)
		}
	}
	return at
}
