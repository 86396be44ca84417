package badgerdb_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
)

var sweepStep = flag.Int("sweep-step", 199, "the sweeps of damage flip a bit in every so many bytes of a table's blocks")

const (
	pageBytes = 4096
	sweptRows = 400
)

// swept is a directory with two tables. The newer one gets the damage. It overwrites or deletes
// every row of the older one, so a hidden entry brings an old value back.
type swept struct {
	dir, table string
	sound      []byte
	index      int // about where the index begins
}

func sweptKey(row int) []byte { return fmt.Appendf(nil, "key%05d", row) }

// sweptValue returns "" for a deleted row.
func sweptValue(row int) string {
	if row%5 == 0 {
		return ""
	}
	return strings.Repeat("n", 40)
}

func newSwept(t *testing.T) *swept {
	if testing.Short() {
		t.Skip("thousands of reads from one goroutine")
	}
	s := &swept{dir: t.TempDir()}
	e := open(t, s.dir, lazy)
	var older, newer engine.Batch
	for row := range sweptRows {
		older.Put(engine.Raw, sweptKey(row), []byte("old"))
		if value := sweptValue(row); value == "" {
			newer.Delete(engine.Raw, sweptKey(row))
		} else {
			newer.Put(engine.Raw, sweptKey(row), []byte(value))
		}
	}
	write(t, e, &older)
	write(t, e, &newer)
	require.NoError(t, e.Close())

	tables, err := filepath.Glob(filepath.Join(s.dir, "*.sst"))
	require.NoError(t, err)
	require.Len(t, tables, 2)
	s.table = tables[1]
	s.sound, err = os.ReadFile(s.table)
	require.NoError(t, err)

	reader := s.open(t)
	s.index = len(s.sound) - reader.Tables()[0].IndexSz - 16
	require.NoError(t, reader.Close())
	return s
}

var readOnly = badgerdb.Options{MemtableBytes: 1 << 20, ReadOnly: true}

func (s *swept) open(t *testing.T) *badgerdb.Engine {
	return open(t, s.dir, readOnly).(*badgerdb.Engine)
}

// sweep calls try for flipped bits, zeroed sectors and zeroed pages all over the table. try calls
// damage when it wants it, and returns whether it has met an error.
func (s *swept) sweep(t *testing.T, try func(damage func() (inIndex bool)) (noticed bool)) {
	tried, noticed := 0, 0
	one := func(at int, content []byte) {
		defer func() {
			if t.Failed() {
				t.Logf("with %d bytes of damage at %d of %d", len(content), at, len(s.sound))
			}
		}()
		tried++
		damage := func() bool {
			overwrite(t, s.table, at, content)
			return at+len(content) > s.index
		}
		if try(damage) {
			noticed++
		}
		overwrite(t, s.table, at, s.sound[at:at+len(content)])
	}

	for at, b := range s.sound {
		if at%*sweepStep == 0 || at > s.index && at%(1+*sweepStep/8) == 0 || at >= len(s.sound)-16 {
			one(at, []byte{b ^ 1<<(at%8)})
		}
	}
	for _, size := range []int{512, pageBytes} {
		for at := 0; at < len(s.sound); at += size {
			one(at, make([]byte, min(size, len(s.sound)-at)))
		}
	}
	t.Logf("%d of %d kinds of damage gave an error, and the others no wrong result", noticed, tried)
	require.Greater(t, noticed, tried*9/10)
}

// scanRows returns the rows up to the first error, as key=value.
func scanRows(e engine.Engine, o engine.IterOptions) (rows []string, err error) {
	view := e.Snapshot()
	defer view.Close()
	it := view.Iterator(engine.Raw, o)
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			break
		}
		rows = append(rows, string(it.Key())+"="+string(value))
	}
	return rows, cmp.Or(it.Err(), it.Close())
}

// checkScan requires the right result or an error, for the whole range and for parts of it.
func checkScan(t *testing.T, e engine.Engine, o engine.IterOptions) (noticed bool) {
	for _, part := range [][2]int{{0, sweptRows}, {0, 70}, {150, 200}, {330, sweptRows}} {
		var want []string
		for row := part[0]; row < part[1]; row++ {
			if value := sweptValue(row); value != "" && o.KeyOnly {
				want = append(want, string(sweptKey(row))+"=")
			} else if value != "" {
				want = append(want, string(sweptKey(row))+"="+value)
			}
		}
		if o.Reverse {
			slices.Reverse(want)
		}

		o.Lower, o.Upper = sweptKey(part[0]), sweptKey(part[1])
		got, err := scanRows(e, o)
		if err != nil {
			require.ErrorAs(t, err, new(*engine.Corrupt))
			noticed = true
			if o.Verify { // its rows count only after Close
				continue
			}
			want = want[:len(got)] // a scan with a limit would have returned these
		}
		require.True(t, slices.Equal(want, got), "%+v: got %q", o, got)
	}
	return noticed
}

func checkGets(t *testing.T, e engine.Engine) (noticed bool) {
	view := e.Snapshot()
	defer view.Close()
	for row := range sweptRows {
		value, _, err := view.Get(engine.Raw, sweptKey(row))
		if err != nil {
			require.ErrorAs(t, err, new(*engine.Corrupt))
			noticed = true
		} else if string(value) != sweptValue(row) {
			t.Fatalf("row %d is %q", row, value)
		}
	}
	return noticed
}

// sweptScans are the scans in both directions, and a count.
var sweptScans = []engine.IterOptions{{}, {Reverse: true}, {KeyOnly: true}}

// checkReads runs all kinds of reads. They take turns at being the first to meet the damage.
func checkReads(t *testing.T, e engine.Engine, turn int) (noticed bool) {
	for i := range len(sweptScans) + 1 {
		if kind := (turn + i) % (len(sweptScans) + 1); kind < len(sweptScans) {
			noticed = checkScan(t, e, sweptScans[kind]) || noticed
		} else {
			noticed = checkGets(t, e) || noticed
		}
	}
	return noticed
}

func TestNoReadIsWrongAfterDamageBeforeTheStart(t *testing.T) {
	s, turn := newSwept(t), 0
	s.sweep(t, func(damage func() bool) bool {
		damage()
		e, err := badgerdb.Open(s.dir, readOnly)
		if err != nil {
			require.ErrorAs(t, err, new(*engine.Corrupt))
			return true
		}
		defer e.Close()
		turn++
		return checkReads(t, e, turn)
	})
	require.Greater(t, turn, 50, "most damage must let the engine start")
}

// sweepWhileRunning damages a table that has been verified already.
func sweepWhileRunning(t *testing.T, read func(e *badgerdb.Engine, turn int, inIndex bool) (noticed bool)) {
	s, turn := newSwept(t), 0
	e := s.open(t)
	defer e.Close()
	s.sweep(t, func(damage func() bool) bool {
		_, err := e.Scrub()
		require.NoError(t, err)
		require.Empty(t, e.DamagedRanges())

		turn++
		return read(e, turn, damage())
	})
}

func TestNoReadIsWrongAfterTheScrubberHasPassedDamage(t *testing.T) {
	sweepWhileRunning(t, func(e *badgerdb.Engine, turn int, _ bool) bool {
		if _, err := e.Scrub(); err != nil { // an engine that can write has failed
			require.ErrorAs(t, err, new(*engine.Corrupt))
			return true
		}
		return checkReads(t, e, turn)
	})
}

func TestNoVerifiedScanIsWrongRightAfterDamage(t *testing.T) {
	sweepWhileRunning(t, func(e *badgerdb.Engine, turn int, inIndex bool) (noticed bool) {
		// Badger may end the process when it uses a damaged index, so only the check runs.
		if inIndex && verify(e, "key00150", "key00151") != nil {
			return true
		}

		for i := range sweptScans {
			o := sweptScans[(turn+i)%len(sweptScans)]
			o.Verify = true
			noticed = checkScan(t, e, o) || noticed
		}
		return noticed
	})
}
