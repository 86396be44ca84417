package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/internal/release"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/client"
)

// recordings has a folder for each release, named after its commit. The script record in it says what
// the files hold. The folder a3a2c45 is from a commit between the first two releases.
const recordings = "testdata/released"

// since reports whether the release of a folder is the given one, or later.
func since(commit, number string) bool {
	all := release.All()
	index := slices.IndexFunc(all, func(r release.Release) bool { return r.Commit == commit })
	return index >= slices.IndexFunc(all, func(r release.Release) bool { return r.Number == number })
}

func TestEveryReleaseIsRecorded(t *testing.T) {
	for _, r := range release.All() {
		if r.Commit == "" { // this checkout
			continue
		}
		patterns := []string{"pebble-*.tar.gz", "badger-*killed.tar.gz"}
		if since(r.Commit, "0.3.0") {
			patterns = append(patterns, "backups/raw-full.tgz", "tls/killed.tgz", "tls/chain.tgz")
		}
		for _, pattern := range patterns {
			found, err := filepath.Glob(filepath.Join(recordings, r.Commit, pattern))
			require.NoError(t, err)
			require.NotEmpty(t, found, "%s lacks %s: run %s/record", r.Number, pattern, recordings)
		}
	}
}

// What the releases have stored opens, whole, and takes writes. "killed" clusters were written until
// kill -9. No cluster runs at its recorded ports.
func TestWhatWasReleasedOpens(t *testing.T) {
	testlength.SkipIfShort(t)
	for pattern, open := range map[string]func(*testing.T, recording){
		"*.tar.gz":       openDevCluster,
		"backups/*.tgz":  restoreRawBackup,
		"tls/killed.tgz": openTLSCluster,
		"tls/chain.tgz":  restoreChain,
	} {
		archives, err := fs.Glob(os.DirFS(recordings), "*/"+pattern)
		require.NoError(t, err)
		require.NotEmpty(t, archives)
		for _, archive := range archives {
			name, _, _ := strings.Cut(archive, ".")
			commit, _, _ := strings.Cut(archive, "/")
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				r := recording{commit: commit, name: filepath.Join(recordings, name), dir: t.TempDir()}
				require.NoError(t, unpack(filepath.Join(recordings, archive), r.dir))
				open(t, r)
			})
		}
	}
}

// A recording is an archive that has been unpacked.
type recording struct {
	commit string
	name   string // the archive's path, without its extension
	dir    string // with the archive's files
}

// A commandLine runs commands with the flags that reach one cluster.
type commandLine struct {
	t     *testing.T
	flags []string
}

func (c commandLine) try(args ...string) (code int, stdout, stderr string) {
	var out, failed bytes.Buffer
	code = Options{}.run(slices.Concat(args, c.flags, []string{"--timeout", "1m"}), &out, &failed)
	return code, out.String(), failed.String()
}

// output requires that the command succeeds.
func (c commandLine) output(args ...string) string {
	c.t.Helper()
	code, out, failed := c.try(args...)
	require.Zero(c.t, code, "%v: %s", args, failed)
	return out
}

// requireKeys compares the keys with a file, and then writes one.
func (c commandLine) requireKeys(expected string, flags ...string) {
	c.t.Helper()
	require.Equal(c.t, readRecorded(c.t, expected), c.output(append([]string{"kv", "scan", "--limit", "0"}, flags...)...))

	c.output(append([]string{"kv", "put", "after", "release"}, flags...)...)
	require.Equal(c.t, "release\n", c.output(append([]string{"kv", "get", "after"}, flags...)...))
}

func (c commandLine) requireSettings() {
	c.t.Helper()
	require.Regexp(c.t, `location-labels.*zone`, c.output("config", "show"))
}

func (c commandLine) requireKeyspaces() {
	c.t.Helper()
	require.Equal(c.t, "tea\n", c.output("kv", "get", "--keyspace", "orders", "--txn", "cart"))
	require.Equal(c.t, "coffee\n", c.output("kv", "get", "--keyspace", "orders", "cart"))
	require.Equal(c.t, "1\n", c.output("kv", "get", "--keyspace", "vol", "--txn", "inode"))
}

func readRecorded(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// openDevCluster opens a directory of `flotilla dev`.
func openDevCluster(t *testing.T, r recording) {
	engine, _, _ := strings.Cut(filepath.Base(r.name), "-")
	o := testOptions(t, engine)
	o.Dir = r.dir
	cluster, kv := startWith(t, o)
	c := commandLine{t, []string{"--scheduler", cluster.Endpoint()}}

	switch {
	case r.commit == "a3a2c45":
		requireReleasedTransactions(t, kv)
	case strings.Contains(r.name, "-txn-"):
		c.requireKeys(r.name+".expected", "--txn")
		c.requireSettings()
		require.Contains(t, c.output("gc", "show"), "kept")
		if since(r.commit, "0.3.0") {
			c.requireKeyspaces()
		}
	default:
		c.requireKeys(r.name + ".expected")
	}
}

func restoreRawBackup(t *testing.T, r recording) {
	cluster, _ := startWith(t, embedded.Options{Dir: t.TempDir(), Stores: 1})
	c := commandLine{t, []string{"--scheduler", cluster.Endpoint()}}
	c.output("restore", r.dir, "--state-dir", t.TempDir())
	c.requireKeys(r.name + ".expected")
}

// requireReleasedTransactions looks for 30 commits, of which every fifth has deleted the key of
// the one before it; one more; and none of a transaction whose client went after its first phase.
func requireReleasedTransactions(t *testing.T, c *client.Client) {
	t.Helper()
	want := map[string][]byte{"empty": {}, "key00": []byte("second"), "large": bytes.Repeat([]byte("large "), 1000)}
	for i := range 30 {
		key := fmt.Sprintf("key%02d", i)
		if _, later := want[key]; !later && i%5 != 3 {
			want[key] = fmt.Appendf(nil, "value %d", i)
		}
	}
	require.NoError(t, c.View(t.Context(), func(tx *client.Tx) error {
		for i := range 30 {
			key := fmt.Sprintf("key%02d", i)
			value, found, err := tx.Get(t.Context(), []byte(key))
			require.NoError(t, err)
			require.Equal(t, want[key] != nil, found, key)
			require.Equal(t, string(want[key]), string(value), key)
		}
		for _, key := range []string{"empty", "large"} {
			value, found, err := tx.Get(t.Context(), []byte(key))
			require.NoError(t, err)
			require.True(t, found, key)
			require.Equal(t, string(want[key]), string(value), key)
		}
		return nil
	}))
	require.NoError(t, c.Update(t.Context(), func(tx *client.Tx) error { return tx.Put([]byte("key01"), []byte("after")) }))
}

// unpack writes an archive's files into a directory. Holes stay holes.
func unpack(archive, dir string) error {
	f, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.FileInfo().IsDir() {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = unpackFile(r, path, h.Size)
		}
		if err != nil {
			return err
		}
	}
}

func unpackFile(r io.Reader, path string, size int64) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	buf, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); at < size && err == nil; {
		var n int
		n, err = io.ReadFull(r, buf[:min(int64(len(buf)), size-at)])
		if err == nil && !bytes.Equal(buf[:n], zeros[:n]) {
			_, err = f.WriteAt(buf[:n], at)
		}
		at += int64(n)
	}
	return errors.Join(err, f.Truncate(size), f.Close())
}
