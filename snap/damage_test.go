package snap_test

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

// small is an engine with a few rows in each family.
func small(t testing.TB) engine.Engine {
	t.Helper()
	e := memdb.New(memdb.Options{})
	for i := range 3 {
		for _, cf := range []engine.CF{engine.Default, engine.Lock, engine.Write} {
			_, err := e.Write(put(cf, fmt.Sprintf("tkey%d", i), fmt.Sprintf("%s value %d", cf, i)))
			require.NoError(t, err)
		}
	}
	_, err := e.Write(put(engine.Raw, "raw", ""))
	require.NoError(t, err)
	return e
}

// contentOf is a file's bytes.
func contentOf(t testing.TB, d *disk.Disk, name string) []byte {
	t.Helper()
	f, err := d.Open("snap/" + name)
	require.NoError(t, err)
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(f)
	require.NoError(t, err)
	return b
}

func onlyFile(t testing.TB, d *disk.Disk) string {
	t.Helper()
	names, err := d.List("snap")
	require.NoError(t, err)
	require.Len(t, names, 1)
	return names[0]
}

// The bytes of FORMAT.md never change. Method: a file with every kind of frame,
// its manifest and a chunk of it, against a golden file.
func TestSnapshotKeepsItsBytes(t *testing.T) {
	a, d := manager(t, 1)
	b, _ := manager(t, 2)
	h := build(t, a, small(t), key)
	l := &link{seen: [][]byte{}}
	require.NoError(t, a.Send(t.Context(), h, 2, opener(b, offer(h.Manifest()), l)))

	var out bytes.Buffer
	for _, part := range []struct {
		name  string
		bytes []byte
	}{
		{onlyFile(t, d), contentOf(t, d, onlyFile(t, d))},
		{"manifest", h.Manifest().Marshal()},
		{"chunk", l.seen[0]},
	} {
		fmt.Fprintf(&out, "%s\n%s", part.name, hex.Dump(part.bytes))
	}
	const golden = "testdata/snapshot.golden"
	if *rewrite {
		require.NoError(t, os.WriteFile(golden, out.Bytes(), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), out.String())
}

func TestManifestComesBack(t *testing.T) {
	a, _ := manager(t, 1)
	m := build(t, a, small(t), key).Manifest()
	got, err := snap.UnmarshalManifest(m.Marshal())
	require.NoError(t, err)
	require.Equal(t, m, got)
	require.EqualValues(t, 10, m.Rows())
	require.Len(t, m.Sections, 4)
}

// Every bit of a manifest counts, and no cut of it passes.
func TestDamagedManifestIsRefused(t *testing.T) {
	a, _ := manager(t, 1)
	whole := build(t, a, small(t), key).Manifest().Marshal()
	for at := range whole {
		for bit := range 8 {
			b := bytes.Clone(whole)
			b[at] ^= 1 << bit
			_, err := snap.UnmarshalManifest(b)
			require.Error(t, err, "byte %d bit %d", at, bit)
		}
		_, err := snap.UnmarshalManifest(whole[:at])
		as[*snap.Corrupt](t, err)
	}
}

// Every byte of a file is covered: no flipped bit, no cut and no addition goes
// unseen, and the engine is not touched by any of them. Method: damage a built
// file in every byte; verify it, and for some of them try to install it.
func TestDamageIsSeenEverywhere(t *testing.T) {
	a, d := manager(t, 1)
	h := build(t, a, small(t), key)
	name := "snap/" + onlyFile(t, d)
	target := small(t)
	_, err := target.Write(put(engine.Raw, "old", "stays"))
	require.NoError(t, err)
	before := content(t, target)
	for at := range h.Manifest().Bytes {
		for bit := range uint(8) {
			require.NoError(t, d.Flip(name, at, bit))
			err := h.Verify(t.Context())
			require.Error(t, err, "byte %d bit %d", at, bit)
			var corrupt *snap.Corrupt
			var newer *snap.Newer
			require.True(t, errors.As(err, &corrupt) || errors.As(err, &newer), "%v", err)
			if bit == 0 {
				_, err = a.Ingest(t.Context(), h, snap.Install{Engine: target})
				require.Error(t, err)
				require.Equal(t, before, content(t, target))
			}
			require.NoError(t, d.Flip(name, at, bit))
		}
	}
	require.NoError(t, h.Verify(t.Context()))
}

// A file that lost its end, or has something behind it, is not a snapshot.
func TestCutAndLongFilesAreRefused(t *testing.T) {
	a, d := manager(t, 1)
	h := build(t, a, small(t), key)
	name := onlyFile(t, d)
	whole := contentOf(t, d, name)
	rewriteWith := func(b []byte) {
		f, err := d.Create("snap/"+name, "test")
		require.NoError(t, err)
		_, err = f.Write(b)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	for n := range len(whole) {
		rewriteWith(whole[:n])
		as[*snap.Corrupt](t, h.Verify(t.Context()))
	}
	rewriteWith(append(bytes.Clone(whole), 0))
	as[*snap.Corrupt](t, h.Verify(t.Context()))
	rewriteWith(append(bytes.Clone(whole), whole...))
	as[*snap.Corrupt](t, h.Verify(t.Context()))
	require.NoError(t, d.Remove("snap/"+name))
	require.ErrorIs(t, h.Verify(t.Context()), os.ErrNotExist)
}

// A chunk that is damaged, out of place, of another file or too long is refused
// where it arrives, and what came before it is kept.
func TestBadChunksAreRefused(t *testing.T) {
	a, _ := manager(t, 1)
	e := memdb.New(memdb.Options{})
	fill(t, e, seeded(t), 200, 50)
	h := build(t, a, e, key)
	l := &link{seen: [][]byte{}}
	other, _ := manager(t, 2)
	require.NoError(t, a.Send(t.Context(), h, 2, opener(other, offer(h.Manifest()), l)))
	require.Greater(t, len(l.seen), 5)

	another := build(t, a, e, snap.Key{Region: 7, Term: 5, Index: 121})
	foreign := &link{seen: [][]byte{}}
	third, _ := manager(t, 2)
	require.NoError(t, a.Send(t.Context(), another, 2, opener(third, offer(another.Manifest()), foreign)))

	b, _ := manager(t, 2)
	first := int64(len(l.seen[0]) - 12)
	for what, chunk := range map[string][]byte{
		"nothing":           {},
		"only a head":       l.seen[1][:12],
		"again":             l.seen[0],
		"one left out":      l.seen[2],
		"cut":               l.seen[1][:len(l.seen[1])-1],
		"longer":            append(bytes.Clone(l.seen[1]), 0),
		"of another file":   foreign.seen[1],
		"a bit in the head": flipped(l.seen[1], 3),
		"a bit in the sum":  flipped(l.seen[1], 9),
		"a bit in the data": flipped(l.seen[1], 100),
	} {
		in, err := b.Accept(t.Context(), offer(h.Manifest()))
		require.NoError(t, err, what)
		if in.Have() == 0 {
			require.NoError(t, in.Write(l.seen[0]))
		} else {
			require.Equal(t, first, in.Have(), what)
		}
		as[*snap.Corrupt](t, in.Write(chunk))
		in.Close()
	}
	in, err := b.Accept(t.Context(), offer(h.Manifest()))
	require.NoError(t, err)
	defer in.Close()
	for _, chunk := range l.seen[1:] {
		require.NoError(t, in.Write(chunk))
	}
	_, err = in.Finish()
	require.NoError(t, err)
}

func flipped(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 4
	return b
}

// A file whose checksums are all right is still held to the format: what a bug or
// an enemy writes is not installed. Method: files made of hand-written frames.
func TestSoundFramesWithWrongContentAreRefused(t *testing.T) {
	hdr := snap.HeaderFrame(header(key))
	raw := snap.SectionFrame(engine.Range{CF: engine.Raw, From: []byte("b"), To: []byte("y")})
	row := func(shared, own, value int, rest string) string {
		return string([]byte{byte(shared), byte(own), byte(value)}) + rest
	}
	rows := func(r ...string) snap.Frame { return snap.RowsFrame(strings.Join(r, "")) }
	c, d := row(0, 1, 1, "cv"), row(0, 1, 1, "dv")
	end := func(n, bytes uint64, f ...snap.Frame) snap.Frame { return snap.SectionEndFrame(n, bytes, f...) }

	_, _, err := snap.ReadAll(snap.FileOf(hdr, raw, rows(c, d), end(2, 4, rows(c, d)), snap.EndFrame(2)))
	require.NoError(t, err, "the frames themselves are right")

	for what, frames := range map[string][]snap.Frame{
		"keys out of order":       {hdr, raw, rows(d, c), end(2, 4, rows(d, c)), snap.EndFrame(2)},
		"a key twice":             {hdr, raw, rows(c, c), end(2, 4, rows(c, c)), snap.EndFrame(2)},
		"a key twice, two frames": {hdr, raw, rows(c), rows(c), end(2, 4, rows(c), rows(c)), snap.EndFrame(2)},
		"a key below the range":   {hdr, raw, rows(row(0, 1, 0, "a")), end(1, 1, rows(row(0, 1, 0, "a"))), snap.EndFrame(1)},
		"a key above the range":   {hdr, raw, rows(row(0, 1, 0, "y")), end(1, 1, rows(row(0, 1, 0, "y"))), snap.EndFrame(1)},
		"sharing with nothing":    {hdr, raw, rows(row(1, 1, 0, "c")), end(1, 2, rows(row(1, 1, 0, "c"))), snap.EndFrame(1)},
		"sharing over frames":     {hdr, raw, rows(c), rows(row(1, 1, 0, "c")), end(2, 4, rows(c), rows(row(1, 1, 0, "c"))), snap.EndFrame(2)},
		"sharing too much":        {hdr, raw, rows(c, row(2, 1, 0, "c")), end(2, 4, rows(c, row(2, 1, 0, "c"))), snap.EndFrame(2)},
		"key beyond the frame":    {hdr, raw, rows(row(0, 9, 0, "c")), end(1, 1, rows(row(0, 9, 0, "c"))), snap.EndFrame(1)},
		"value beyond the frame":  {hdr, raw, rows(row(0, 1, 9, "c")), end(1, 1, rows(row(0, 1, 9, "c"))), snap.EndFrame(1)},
		"no rows in a frame":      {hdr, raw, rows(), end(0, 0), snap.EndFrame(0)},
		"too few rows counted":    {hdr, raw, rows(c, d), end(1, 4, rows(c, d)), snap.EndFrame(1)},
		"too few bytes counted":   {hdr, raw, rows(c, d), end(2, 3, rows(c, d)), snap.EndFrame(2)},
		"a sum of other rows":     {hdr, raw, rows(c, d), end(2, 4, rows(c)), snap.EndFrame(2)},
		"rows of the file":        {hdr, raw, rows(c, d), end(2, 4, rows(c, d)), snap.EndFrame(3)},
		"a family twice":          {hdr, raw, end(0, 0), raw, end(0, 0), snap.EndFrame(0)},
		"families out of order":   {hdr, raw, end(0, 0), snap.SectionFrame(engine.Range{CF: engine.Lock}), end(0, 0), snap.EndFrame(0)},
		"the local family":        {hdr, snap.SectionFrame(engine.Range{CF: engine.Local}), end(0, 0), snap.EndFrame(0)},
		"an unknown family":       {hdr, snap.SectionFrame(engine.Range{CF: 9}), end(0, 0), snap.EndFrame(0)},
		"an empty range":          {hdr, snap.SectionFrame(engine.Range{CF: engine.Raw, From: []byte("b"), To: []byte("b")}), end(0, 0), snap.EndFrame(0)},
		"rows outside a section":  {hdr, rows(c), snap.EndFrame(1)},
		"a section within one":    {hdr, raw, raw, end(0, 0), end(0, 0), snap.EndFrame(0)},
		"an end within a section": {hdr, raw, rows(c, d), snap.EndFrame(2)},
		"no header":               {raw, end(0, 0), snap.EndFrame(0)},
		"two headers":             {hdr, hdr, snap.EndFrame(0)},
		"no end":                  {hdr, raw, end(0, 0)},
		"two ends":                {hdr, snap.EndFrame(0), snap.EndFrame(0)},
	} {
		_, _, err := snap.ReadAll(snap.FileOf(frames...))
		require.Error(t, err, what)
		as[*snap.Corrupt](t, err)
	}
}
