package badgerdb_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

func TestDeletedValuesGiveTheirSpaceBack(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, small)
	for row := range 300 {
		put(t, e, fmt.Sprint(row), strings.Repeat("v", 100_000))
	}
	require.NoError(t, e.Close())
	e = open(t, dir, small)
	defer func() { require.NoError(t, e.Close()) }()
	_, err := e.DeleteRange(engine.Raw, nil, nil)
	require.NoError(t, err)
	wait.Until(t, "the disk use has shrunk", func() bool { return e.Stats().DiskBytes < 5<<20 })
}

// Files that stay a quarter full for ever are given up, too.
func TestGarbageIsBounded(t *testing.T) {
	testlength.SkipIfShort(t)
	e := open(t, t.TempDir(), small)
	defer func() { require.NoError(t, e.Close()) }()
	value, rows := strings.Repeat("v", 10_000), 0
	for ; rows < 4000; rows++ {
		put(t, e, fmt.Sprint("stays ", rows), value)
		for i := range 3 {
			put(t, e, fmt.Sprint("changes ", i), value)
		}
	}
	bound := uint64(rows*len(value)*5/2 + 4<<20)
	wait.Until(t, "the disk use has shrunk", func() bool { return e.Stats().DiskBytes < bound })
}

func TestUseIsKnownAfterAStart(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, small)
	used := e.(*badgerdb.Engine).UsedBytes
	for row := range 500 {
		put(t, e, fmt.Sprint(row%400), strings.Repeat("v", 10_000))
	}
	put(t, e, "0", "short")
	var b engine.Batch
	b.Delete(engine.Raw, []byte("1"))
	write(t, e, &b)
	want := used()
	require.InDelta(t, 398*10_000, want, 398*10)
	require.NoError(t, e.Close())
	e = open(t, dir, small)
	defer func() { require.NoError(t, e.Close()) }()
	used = e.(*badgerdb.Engine).UsedBytes
	wait.Until(t, "the disk use is as expected", func() bool { return used() == want })
}

// Of many rows only some are followed.
func TestUseOfFilesIsEstimated(t *testing.T) {
	used := badgerdb.EstimateUse(func(put func(key []byte, file, bytes uint32)) {
		for round := range uint32(2) {
			for row := range 1_000_000 {
				if file := uint32(row % 4); round == 0 || file < 2 {
					put(fmt.Append(nil, row), 10*round+file, 1000*(1-round*file))
				}
			}
		}
	})
	require.Len(t, used, 3)
	for _, file := range []uint32{2, 3, 10} { // the rows of 0 have moved, those of 1 are deleted
		require.InEpsilon(t, 250_000_000, used[file], 0.05)
	}
}

// When most of many rows are deleted, next to none of the others may be followed. What these have
// is not garbage.
func TestUseIsLearntAgain(t *testing.T) {
	e := open(t, t.TempDir(), small)
	defer func() { require.NoError(t, e.Close()) }()
	for row := range 1000 {
		put(t, e, fmt.Sprint(row), strings.Repeat("v", 10_000))
	}
	used, removed := e.(*badgerdb.Engine).UsedBytes, e.(*badgerdb.Engine).ValueFilesRemoved
	want := used()
	e.(*badgerdb.Engine).FollowFew()
	wait.Until(t, "the collector has finished, or removes too many files", func() bool { return used() == want || removed() > 10 })
	require.Zero(t, removed(), "values were moved that are in use")
}

func TestAStartLooksAtNoRowsForNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("much data from one goroutine")
	}
	dir := t.TempDir()
	e := open(t, dir, small)
	for i := range 300 {
		var b engine.Batch
		for row := range 400 {
			b.Put(engine.Raw, fmt.Appendf(nil, "%d/%d", i, row), []byte("short"))
		}
		write(t, e, &b)
	}
	require.NoError(t, e.Close())
	e = open(t, dir, small)
	defer func() { require.NoError(t, e.Close()) }()
	for range 2000 {
		put(t, e, "k", "short")
		require.False(t, e.(*badgerdb.Engine).LooksAtRows())
	}
}

// crowded is a disk with little room.
type crowded struct{ vfs.FS }

func (crowded) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 3 << 20}, nil
}

// When the disk is short of room nobody may write, and nothing else brings the space back.
func TestCrowdedDiskGetsSpaceBack(t *testing.T) {
	testlength.SkipIfShort(t)
	dir := t.TempDir()
	e := open(t, dir, small)
	rng := rand.New(rand.NewPCG(1, 2))
	want := map[string]string{}
	for round := range 2 {
		for row := range 1000 {
			if key := fmt.Sprint(row); round == 0 || row%3 == 0 {
				want[key] = longValue(rng, 20_000)
				put(t, e, key, want[key])
			}
		}
	}
	require.NoError(t, e.Close())
	e = open(t, dir, small.WithValues(crowded{vfs.Default}))
	defer func() { require.NoError(t, e.Close()) }()
	wait.Until(t, "the disk use has shrunk", func() bool { return e.Stats().DiskBytes < 24<<20 })
	require.Equal(t, want, contents(t, e))
}

// tooFull has room for the values that are moved, but not for the flush that makes the move durable.
type tooFull struct{ *disk }

func (tooFull) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 400 << 10}, nil
}

func TestAValueFileStaysUntilTheMoveOfItsValuesIsDurable(t *testing.T) {
	dir, d := t.TempDir(), newDisk()
	e := open(t, dir, small.WithValues(tooFull{d})).(*badgerdb.Engine)
	defer func() { require.NoError(t, e.Close()) }()
	e.HoldCollector(func(round func() error) {
		for range 4 {
			fill(t, e, "k", 10, 10_000)
		}
		want := contents(t, e)
		require.NoError(t, e.Rotate())
		wait.Until(t, "all writes are durable", func() bool { return e.ObserveDurable() == e.LastSeq() })
		require.NoError(t, round())
		require.Greater(t, e.LastSeq(), e.DurableSeq(), "the values were moved")
		require.NoError(t, round())

		next := filepath.Join(t.TempDir(), "next")
		d.crash(t, e, dir, next, rand.New(rand.NewPCG(1, 2)))
		after := open(t, next, small)
		defer func() { require.NoError(t, after.Close()) }()
		require.Equal(t, want, contents(t, after))
	})
}

// told is somebody who waits for a message.
type told chan struct{}

func (t told) Write(message []byte) (int, error) {
	t <- struct{}{}
	return len(message), nil
}

// A damaged block hides the rows behind it from a look for garbage, but not from readers. So no
// value is given up then.
func TestDamagedTablesCostNoOtherValues(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, small)
	value := strings.Repeat("v", 3000)
	for row := range 4000 {
		put(t, e, fmt.Sprint(row), value)
	}
	require.NoError(t, e.Close())
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	for _, table := range tables[1:] { // the first holds only the first batch
		f, err := os.OpenFile(table, os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = f.WriteAt(make([]byte, 4096), 4096)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	noticed := make(told, 100)
	e = open(t, dir, badgerdb.Options{
		MemtableBytes: 1 << 20,
		Logger:        slog.New(slog.NewTextHandler(noticed, nil)),
		OnFatal:       func(err error) { t.Error(err) },
	})
	defer e.(*badgerdb.Engine).Release()
	select {
	case <-noticed:
	case <-time.After(time.Minute):
		t.Fatal("nobody noticed the damage")
	}
	require.Zero(t, e.(*badgerdb.Engine).ValueFilesRemoved())
}

// The damaged table may be gone later, along with the replica that it belonged to.
func TestValuesAreCollectedAgainAfterDamage(t *testing.T) {
	dir, noticed := t.TempDir(), make(told, 100)
	o := lazy
	o.Logger = slog.New(slog.NewTextHandler(noticed, &slog.HandlerOptions{Level: slog.LevelError}))
	e := open(t, dir, o)
	defer func() { require.NoError(t, e.Close()) }()
	fill(t, e, "key", 40, shortValue)
	table := e.(*badgerdb.Engine).Tables()[0].ID
	flip := func() { change(t, dir, table, "key00020", 20, 1) }
	flip()
	for range 8 { // enough for a collection, and too little for a compaction
		fill(t, e, "long", 40, 20_000)
	}
	wait.Until(t, "the failure is noticed", func() bool { return len(noticed) > 0 })
	require.Zero(t, e.(*badgerdb.Engine).ValueFilesRemoved())
	flip()
	wait.Until(t, "a value file is removed", func() bool { return e.(*badgerdb.Engine).ValueFilesRemoved() > 0 })
}

// onWrite calls do at every write to a value file.
type onWrite struct {
	vfs.FS
	do func()
}

func (o onWrite) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := o.FS.Create(name, category)
	return &onWriteFile{f, o.do}, err
}

type onWriteFile struct {
	vfs.File
	do func()
}

func (f *onWriteFile) Write(p []byte) (int, error) {
	f.do()
	return f.File.Write(p)
}

// A batch may fill a value file, and go on in the next one before anybody sees its rows. Who
// looks for garbage then must not take the first one for unused.
func TestFullFilesAreThoseOfBatchesThatShow(t *testing.T) {
	asked, answered := false, make(chan uint64, 1)
	var e engine.Engine
	e = open(t, t.TempDir(), small.WithValues(onWrite{vfs.Default, func() {
		if asked {
			return
		}
		asked = true
		told := make(chan struct{})
		go func() {
			e.(*badgerdb.Engine).FullFiles()
			answered <- e.LastSeq()
			close(told)
		}()
		select {
		case <-told:
		case <-time.After(20 * time.Millisecond): // as it should be
		}
	}}))
	defer func() { require.NoError(t, e.Close()) }()
	seq := put(t, e, "k", strings.Repeat("v", 10_000))
	require.Equal(t, seq, <-answered)
}

// What is written again at a time fits one transaction, however long the keys are.
func TestRowsWithLongKeysAreMoved(t *testing.T) {
	testlength.SkipIfShort(t)
	e := open(t, t.TempDir(), small)
	defer func() { require.NoError(t, e.Close()) }()
	keyBytes, value := e.Limits().KeyBytes, strings.Repeat("v", 1100)
	for i := 0; e.(*badgerdb.Engine).ValueFilesRemoved() < 2; i++ {
		if row := i % 2000; i < 2000 || row%3 > 0 {
			put(t, e, fmt.Sprintf("%0*d", keyBytes, row), value)
		}
	}
}

// Values that the sample has missed look like garbage wherever they are moved. The first round frees
// real garbage, so each later one follows the removal of files.
func TestAnIdleEngineDoesNotMoveTheSameValuesAgainAndAgain(t *testing.T) {
	t.Parallel()
	e := open(t, t.TempDir(), eager).(*badgerdb.Engine)
	defer func() { require.NoError(t, e.Close()) }()
	fill(t, e, "k", 10, 100_000)
	rows := fill(t, e, "k", 10, 100_000)
	e.FollowNone()
	wait.Until(t, "the collector has rested", e.CollectorHasRested)
	require.Equal(t, rows, contents(t, e))
}
