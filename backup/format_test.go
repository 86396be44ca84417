package backup

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/rowfile"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/kv/bulk"
)

var writeGolden = flag.Bool("write-golden", false, "add backups of this release to testdata")

// goldenKey opens only the sample in testdata.
const goldenKey, goldenRecipient = "AGE-SECRET-KEY-1GXTLNPQRFTUN6DYDD6TFDC7ZHFNXM3HX7E6C4KEUTLSDLK6WA0EQEJPQ2P", "age1q6wsxvjzltwm30443jt08p740yu0calfugpjldy894ry3sdxs9hqw2sgmm"

var goldenRows = []bulk.Row{row("\x00", ""), row("apple", "red"), {Key: []byte("pear"), Value: []byte("green"), Expires: 4_000_000_000}}

func encodeRows(rows []bulk.Row) (plain []byte, sum rowfile.Summer) {
	plain = []byte(rowfile.Head)
	for _, row := range rows {
		sum.Add(row)
		plain = append(plain, sum.Encoded...)
	}
	return plain, sum
}

func TestTheBytesOfRowsAreFixed(t *testing.T) {
	plain, sum := encodeRows(goldenRows)
	require.Equal(t, hex.EncodeToString([]byte("flotilla rows 1\n"))+"01000000"+"0503006170706c65726564"+"040580d0acf30e70656172677265656e", hex.EncodeToString(plain))
	require.Equal(t, rowfile.Summary{Keys: 3, Bytes: 18, Checksum: 0x970bae456ad7ced6}, sum.Summary)

	sum.Add(expiring("k", 300))
	require.Equal(t, "0101"+"ac828080808080808001"+"6b76", hex.EncodeToString(sum.Encoded))
}

// The backups in testdata were written once. Every later release must restore them.
func TestReleasedBackupsAreRestored(t *testing.T) {
	t.Parallel()
	const dir = "testdata/format1"
	if *writeGolden {
		s := newSite(t, false)
		s.write(goldenRows...)
		s.split("b")
		require.NoError(t, s.conn.ApplySettings(t.Context(), map[string]json.RawMessage{"schedule.max-store-down-time": []byte(`"1h"`)}))
		s.create(dir, CreateOptions{})
		s.create(dir, CreateOptions{Recipients: []string{goldenRecipient}})
	}
	entries, err := List(t.Context(), dir)
	require.NoError(t, err)
	require.Len(t, entries, 2)
	s := newSite(t, false)
	for _, e := range entries {
		_, err := s.restore(dir, RestoreOptions{ID: e.ID, Identities: []string{goldenKey}, ApplySettings: true})
		require.NoError(t, err)
		s.requireRows("", goldenRows)
		require.NoError(t, s.Client().DeleteRange(t.Context(), nil, nil))
	}
}

func goldenManifest(t testing.TB) (id string, text []byte) {
	paths, _ := filepath.Glob("testdata/format1/*/" + manifestName)
	text, err := os.ReadFile(paths[0])
	require.NoError(t, err)
	return filepath.Base(filepath.Dir(paths[0])), text
}

func TestTheBytesOfAManifestAreFixed(t *testing.T) {
	id, text := goldenManifest(t)
	m, err := decodeManifest(id, text)
	require.NoError(t, err)
	again, err := m.encode()
	require.NoError(t, err)
	require.Equal(t, string(text), string(again))

	for i := range 8 * len(text) {
		flipped := slices.Clone(text)
		flipped[i/8] ^= 1 << (i % 8)
		_, err := decodeManifest(id, flipped)
		require.ErrorContains(t, err, id+"/manifest", "bit %d", i)
	}
	_, err = decodeManifest(id, bytes.Replace(text, []byte("backup 1 "), []byte("backup 6 "), 1))
	require.ErrorContains(t, err, "has format 6, and this release reads up to 5")
	_, err = decodeManifest(strings.Replace(id, "2", "1", 1), text)
	require.ErrorContains(t, err, "belongs to the backup "+id)

	m.Rows[0].Name = "../../" + m.Rows[0].Name
	text, _ = m.encode()
	_, err = decodeManifest(id, text)
	require.ErrorContains(t, err, "is malformed")
}

func sealed(t testing.TB, plain []byte) []byte {
	var s seal.Sealer
	require.NoError(t, s.Begin())
	_, _ = s.Write(plain)
	stored, err := s.End()
	require.NoError(t, err)
	return stored
}

// The file's own checksum is right, as after a fault in the writer.
func TestRowsMustMatchTheIndex(t *testing.T) {
	_, sum := encodeRows(goldenRows[1:])
	r := &reader{manifest: &manifest{Rows: make([]seal.File, 2)}, index: index{Parts: []part{{From: []byte("a"), Summary: sum.Summary}, {From: []byte("q")}}}}
	read := func(rows ...bulk.Row) error {
		plain, _ := encodeRows(rows)
		for _, err := range r.rows(0, sealed(t, plain)) {
			if err != nil {
				return err
			}
		}
		return nil
	}
	require.NoError(t, read(goldenRows[1:]...))
	require.ErrorContains(t, read(goldenRows[1]), "other rows than the index says")
	require.ErrorContains(t, read(row("apple", "rod"), goldenRows[2]), "other rows than the index says")
	require.ErrorContains(t, read(goldenRows[2], goldenRows[1]), "malformed")
	require.ErrorContains(t, read(goldenRows[0]), "malformed")
	require.ErrorContains(t, read(row("q", "")), "malformed")
}

// The fuzzer's manifest gets a correct checksum, so that it reaches the code behind that.
func FuzzManifest(f *testing.F) {
	id, text := goldenManifest(f)
	head, body, _ := bytes.Cut(text, []byte("\n"))
	f.Add(head, body)
	f.Fuzz(func(t *testing.T, head, body []byte) {
		_, _ = decodeManifest(id, slices.Concat(head, []byte("\n"), body))
		m, err := decodeManifest(id, slices.Concat([]byte("flotilla backup 1 "+seal.Hash(body)+"\n"), body))
		if err != nil {
			return
		}
		for _, f := range m.files() {
			require.True(t, filepath.IsLocal(f.Name) && f.Size <= seal.MaxFileBytes)
		}
	})
}

// FuzzReader reads its input as an index and rows, both as they are stored and before compression.
func FuzzReader(f *testing.F) {
	plain, sum := encodeRows(goldenRows)
	text, _ := json.Marshal(index{Parts: []part{{Summary: sum.Summary}}})
	f.Add(text, plain, true)
	f.Add(sealed(f, text), sealed(f, plain), false)
	f.Fuzz(func(t *testing.T, index, rows []byte, compress bool) {
		if compress {
			index, rows = sealed(t, index), sealed(t, rows)
		}
		r := &reader{manifest: &manifest{Rows: make([]seal.File, 1)}}
		if r.decodeIndex(index) != nil {
			return
		}
		var last []byte
		var sum rowfile.Summer
		for row, err := range r.rows(0, rows) {
			if err != nil {
				require.ErrorAs(t, err, new(*Damaged))
				return
			}
			require.Negative(t, bytes.Compare(last, row.Key))
			last = slices.Clone(row.Key)
			sum.Add(row)
		}
		require.Equal(t, r.Parts[0].Summary, sum.Summary)
	})
}
