package enginetest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

func testEmpty(t *testing.T, h Harness) {
	e := h.open(t)
	require.Zero(t, e.LastSeq())
	require.Zero(t, e.DurableSeq())
	for _, cf := range engine.CFs {
		requireAbsent(t, e, cf, "k")
		requireContents(t, e, cf)
	}
	seq, err := e.DeleteRange(engine.Raw, nil, nil)
	require.NoError(t, err)
	require.GreaterOrEqual(t, e.LastSeq(), seq)
	flush(t, e)
	require.GreaterOrEqual(t, e.DurableSeq(), seq)
}

func testWrite(t *testing.T, h Harness) {
	e := h.open(t)
	put(t, e, engine.Raw, "old", "0")
	var b engine.Batch
	b.Put(engine.Raw, []byte("a"), []byte("1"))
	b.Put(engine.Raw, []byte("twice"), []byte("1"))
	b.Put(engine.Raw, []byte("gone"), []byte("1"))
	b.Delete(engine.Raw, []byte("back"))
	b.Delete(engine.Raw, []byte("old"))
	b.Delete(engine.Raw, []byte("never there"))
	b.Put(engine.Raw, []byte("twice"), []byte("2"))
	b.Delete(engine.Raw, []byte("gone"))
	b.Put(engine.Raw, []byte("back"), []byte("2"))
	seq := write(t, e, &b)
	require.Equal(t, seq, e.LastSeq())
	requireContents(t, e, engine.Raw, "a=1", "back=2", "twice=2")
	requireAbsent(t, e, engine.Raw, "old")
	requireAbsent(t, e, engine.Raw, "gone")

	stats := e.Stats()
	require.EqualValues(t, 2, stats.Writes)
	require.EqualValues(t, b.Bytes()+len("old0"), stats.WrittenBytes)
}

func testEmptyValue(t *testing.T, h Harness) {
	dir := t.TempDir()
	e := h.Open(t, dir)
	put(t, e, engine.Raw, "empty", "")
	var b engine.Batch
	b.Put(engine.Raw, []byte("nil"), nil)
	write(t, e, &b)
	requireValue(t, e, engine.Raw, "empty", "")
	requireValue(t, e, engine.Raw, "nil", "")
	requireContents(t, e, engine.Raw, "empty=", "nil=")

	require.NoError(t, e.Close())
	e = h.Open(t, dir)
	requireContents(t, e, engine.Raw, "empty=", "nil=")
	require.NoError(t, e.Close())
}

func testEmptyBatch(t *testing.T, h Harness) {
	dir := t.TempDir()
	e := h.Open(t, dir)
	put(t, e, engine.Raw, "k", "v")
	seq := write(t, e, &engine.Batch{})
	flush(t, e)
	require.GreaterOrEqual(t, e.DurableSeq(), seq)
	require.NoError(t, e.Close())

	e = h.Open(t, dir)
	require.GreaterOrEqual(t, e.LastSeq(), seq)
	requireContents(t, e, engine.Raw, "k=v")
	require.NoError(t, e.Close())
}

// binaryKeys are in order. They resemble an engine's own bytes: zeroes, 0xff, a
// family's number, the empty key.
var binaryKeys = []string{
	"", "\x00", "\x00\x00", "\x00\xff", "\x01", "\x01\x00", "\x04k", "\x05", "!badger!head",
	"a", "a\x00", "a\x00\x00\x00\x00", "a\x01", "ab", "\x7f", "\x80", "\x84a", "\xfe\xff", "\xff", "\xff\x00", "\xff\xff\xff\xff\xff\xff\xff\xff\xff",
}

func testBinaryKeys(t *testing.T, h Harness) {
	e := h.open(t)
	for _, cf := range engine.CFs {
		var b engine.Batch
		for i := range binaryKeys {
			key := binaryKeys[len(binaryKeys)-1-i]
			b.Put(cf, []byte(key), []byte("v"+key))
		}
		write(t, e, &b)
	}
	s := e.Snapshot()
	defer s.Close()
	var ascending, descending []string
	for i, key := range binaryKeys {
		ascending = append(ascending, key+"=v"+key)
		key = binaryKeys[len(binaryKeys)-1-i]
		descending = append(descending, key+"=v"+key)
	}
	for _, cf := range engine.CFs {
		for _, key := range binaryKeys {
			requireValue(t, e, cf, key, "v"+key)
		}
		requirePairs(t, s, cf, engine.IterOptions{}, ascending...)
		requirePairs(t, s, cf, engine.IterOptions{Reverse: true}, descending...)
	}
}

func testFamilies(t *testing.T, h Harness) {
	e := h.open(t)
	var b engine.Batch
	for _, cf := range engine.CFs {
		b.Put(cf, []byte("k"), []byte(cf.String()))
		b.Put(cf, []byte("only "+cf.String()), nil)
	}
	write(t, e, &b)
	remove(t, e, engine.Write, "k")
	_, err := e.DeleteRange(engine.Lock, nil, nil)
	require.NoError(t, err)
	for _, cf := range engine.CFs {
		switch cf {
		case engine.Write:
			requireContents(t, e, cf, "only write=")
		case engine.Lock:
			requireContents(t, e, cf)
		default:
			requireContents(t, e, cf, "k="+cf.String(), "only "+cf.String()+"=")
		}
	}
}

func testKeepsNoSlice(t *testing.T, h Harness) {
	e := h.open(t)
	key, value := []byte("key"), []byte("value")
	var b engine.Batch
	b.Put(engine.Raw, key, value)
	write(t, e, &b)
	copy(key, "xxx")
	copy(value, "xxxxx")
	requireContents(t, e, engine.Raw, "key=value")

	s := e.Snapshot()
	defer s.Close()
	mine, _, err := s.Get(engine.Raw, []byte("key"))
	require.NoError(t, err)
	copy(mine, "mine!")
	requireValue(t, e, engine.Raw, "key", "value")
}

func testUnknownFamily(t *testing.T, h Harness) {
	e := h.open(t)
	for _, cf := range []engine.CF{0, engine.Local + 1, 0x81, 0xff} {
		var b engine.Batch
		b.Put(engine.Raw, []byte("k"), nil)
		b.Put(cf, []byte("k"), nil)
		_, err := e.Write(&b)
		require.ErrorIs(t, err, engine.ErrUnknownCF)
		_, err = e.DeleteRange(cf, nil, nil)
		require.ErrorIs(t, err, engine.ErrUnknownCF)

		s := e.Snapshot()
		_, _, err = s.Get(cf, []byte("k"))
		require.ErrorIs(t, err, engine.ErrUnknownCF)
		it := s.Iterator(cf, engine.IterOptions{})
		require.False(t, it.First())
		require.ErrorIs(t, it.Err(), engine.ErrUnknownCF)
		require.NoError(t, it.Close())
		s.Close()
	}
	requireAbsent(t, e, engine.Raw, "k")
}

// longLengths lie around the places where an engine may cut a value.
var longLengths = []int{64 << 10, 512<<10 - 1, 512 << 10, 512<<10 + 1, 1 << 20, 1<<20 + 1, 3<<20 + 17}

// longValue is text that shows misplaced pieces.
func longValue(length, seed int) string {
	const piece = 1 << 10
	var s strings.Builder
	for i := 0; s.Len() < length; i++ {
		s.WriteString(strings.Repeat(string(rune('a'+(i*7+seed)%26)), piece))
	}
	return s.String()[:length]
}

func longLengthsWithin(e engine.Engine) (fit []int) {
	for _, length := range longLengths {
		if length+64 < e.Limits().BatchBytes {
			fit = append(fit, length)
		}
	}
	return fit
}

func testLongValues(t *testing.T, h Harness) {
	dir := t.TempDir()
	e := h.Open(t, dir)
	lengths := longLengthsWithin(e)
	require.NotEmpty(t, lengths)
	for i, length := range lengths {
		put(t, e, engine.Raw, string(rune('a'+i)), longValue(length, i))
	}
	check := func() {
		s := e.Snapshot()
		defer s.Close()
		for i, length := range lengths {
			key := string(rune('a' + i))
			got, found, err := s.Get(engine.Raw, []byte(key))
			require.NoError(t, err)
			require.True(t, found)
			require.True(t, longValue(length, i) == string(got), "value of %d bytes differs", length)
		}
		it := s.Iterator(engine.Raw, engine.IterOptions{Reverse: true})
		defer it.Close()
		n := len(lengths)
		for ok := it.First(); ok; ok = it.Next() {
			n--
			got, err := it.Value()
			require.NoError(t, err)
			require.Equal(t, string(rune('a'+n)), string(it.Key()))
			require.True(t, longValue(lengths[n], n) == string(got), "value of %d bytes differs", lengths[n])
		}
		require.NoError(t, it.Err())
		require.Zero(t, n)
	}
	check()
	require.NoError(t, e.Close())
	e = h.Open(t, dir)
	check()
	require.NoError(t, e.Close())
}

func testLongValuesAreReplaced(t *testing.T, h Harness) {
	dir := t.TempDir()
	e := h.Open(t, dir)
	lengths := longLengthsWithin(e)
	longest := lengths[len(lengths)-1]
	short := lengths[len(lengths)/2]
	put(t, e, engine.Raw, "replaced", longValue(longest, 1))
	put(t, e, engine.Raw, "deleted", longValue(longest, 2))
	put(t, e, engine.Raw, "shortened", longValue(longest, 3))
	old := e.Snapshot()
	put(t, e, engine.Raw, "replaced", longValue(short, 4))
	remove(t, e, engine.Raw, "deleted")
	put(t, e, engine.Raw, "shortened", "s")

	var b engine.Batch // twice in one batch
	b.Put(engine.Raw, []byte("both"), []byte(longValue(short/2, 5)))
	b.Put(engine.Raw, []byte("both"), []byte(longValue(short/3, 6)))
	b.Put(engine.Raw, []byte("neither"), []byte(longValue(short/3, 7)))
	b.Delete(engine.Raw, []byte("neither"))
	write(t, e, &b)

	got, found, err := old.Get(engine.Raw, []byte("deleted"))
	require.NoError(t, err)
	require.True(t, found)
	require.True(t, string(got) == longValue(longest, 2), "the snapshot changed")
	old.Close()

	for range 2 {
		requireContents(t, e, engine.Raw,
			"both="+longValue(short/3, 6), "replaced="+longValue(short, 4), "shortened=s")
		require.NoError(t, e.Close())
		e = h.Open(t, dir)
	}
	require.NoError(t, e.Close())
}
