package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/client"
)

// What released commits have stored opens, whole, and takes writes. Each archive is the
// directory of `flotilla dev`, made by the commit it is named after; "killed" ones were written
// until kill -9.
func TestWhatWasReleasedOpens(t *testing.T) {
	testlength.SkipIfShort(t)
	archives, err := filepath.Glob("testdata/released/*/*.tar.gz")
	require.NoError(t, err)
	require.Len(t, archives, 6)
	for _, archive := range archives {
		name := strings.TrimSuffix(archive, ".tar.gz")
		t.Run(strings.TrimPrefix(name, "testdata/released/"), func(t *testing.T) {
			t.Parallel()
			engine, _, _ := strings.Cut(filepath.Base(archive), "-")
			o := testOptions(t, engine)
			require.NoError(t, unpack(archive, o.Dir))
			cluster, c := startWith(t, o)
			if expected, err := os.ReadFile(name + ".expected"); err == nil {
				var out, failed bytes.Buffer
				require.Zero(t, Options{}.run([]string{"kv", "scan", "--scheduler", cluster.Endpoint()}, &out, &failed), failed.String())
				require.Equal(t, string(expected), out.String())
				require.NoError(t, c.Put(t.Context(), []byte("after"), []byte("release")))
				return
			}
			requireReleasedTransactions(t, c)
		})
	}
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
