package fulldisk_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// An engine whose disk is full refuses. It never takes the process with it, and has all
// that was durable when there is room again.
func TestEngineOnAFullDisk(t *testing.T) {
	for _, kind := range []string{"badger", "pebble"} {
		t.Run(kind, func(t *testing.T) {
			if !apart(t) {
				return
			}
			disk := filepath.Join(t.TempDir(), "disk")
			mount(t, disk, 128)
			durable := live(t, kind, disk, "a life that sees the disk fill up")
			require.Positive(t, durable)
			for range 3 { // each start writes, too
				if last := live(t, kind, disk, "a start on a full disk"); last != 0 {
					require.GreaterOrEqual(t, last, durable)
				}
			}
			require.NoError(t, os.Remove(fillerOf(disk)))
			require.GreaterOrEqual(t, live(t, kind, disk, "a start with room"), durable)
		})
	}
}

// live runs a life of an engine in a process that must not crash, and returns the sequence
// number it names.
func live(t *testing.T, kind, disk, life string) (seq uint64) {
	t.Helper()
	c := exec.Command(os.Args[0], "-test.v", "-test.run", "^TestLife$")
	c.Env = append(os.Environ(), insideVariable+"=life", "KIND="+kind, "DISK="+disk, "LIFE="+life)
	out, err := c.CombinedOutput()
	require.NoError(t, err, "%s: %s", life, out)
	t.Logf("%s: %s", life, out)
	_, rest, found := strings.Cut(string(out), "sequence ")
	require.True(t, found)
	digits, _, _ := strings.Cut(rest, "\n")
	seq, err = strconv.ParseUint(digits, 10, 64)
	require.NoError(t, err)
	return seq
}

// TestLife is what live runs.
func TestLife(t *testing.T) {
	if os.Getenv(insideVariable) != "life" {
		t.Skip("a part of TestEngineOnAFullDisk")
	}
	disk, life := os.Getenv("DISK"), os.Getenv("LIFE")
	failed := make(chan error, 1) // a store ends then, and does not wait for anything
	e, err := openEngine(os.Getenv("KIND"), filepath.Join(disk, "engine"), func(err error) { failed <- err })
	if life == "a start on a full disk" && err != nil {
		require.ErrorAs(t, err, new(*engine.NoRoom))
		t.Logf("refused: %v", err)
		t.Log("sequence 0")
		return
	}
	require.NoError(t, err)
	if life != "a life that sees the disk fill up" {
		t.Logf("sequence %d", e.LastSeq())
		if err := e.Close(); err != nil {
			require.ErrorAs(t, err, new(*engine.NoRoom))
		}
		return
	}
	write := func(n int) error {
		b := &engine.Batch{}
		for i := range 100 {
			b.Put(engine.Raw, fmt.Appendf(nil, "%06d/%02d", n, i), make([]byte, 1000))
		}
		_, err := e.Write(b)
		return err
	}
	written := 0
	for ; written < 75 || e.DurableSeq() == 0; written++ { // some memtables
		require.NoError(t, write(written))
	}
	if os.Getenv("KIND") == "badger" { // a table that is being written has no blocks set aside
		wait.Until(t, "a compaction has ended", func() bool { return e.Stats().Compactions > 0 })
	}
	fill(t, disk)
	go func() {
		for n := written; n < 2000 && write(n) == nil; n++ {
		}
	}()
	select {
	case err := <-failed:
		t.Logf("refused: %v", err)
		require.ErrorIs(t, err, syscall.ENOSPC)
	case <-time.After(20 * time.Second):
		t.Fatal("there was no room for so much")
	}
	t.Logf("sequence %d", e.DurableSeq())
}

func openEngine(kind, dir string, fatal func(error)) (engine.Engine, error) {
	if kind == "badger" {
		return badgerdb.Open(dir, badgerdb.Options{MemtableBytes: 2 << 20, OnFatal: fatal})
	}
	return pebbledb.Open(dir, pebbledb.Options{MemtableBytes: 2 << 20, OnFatal: fatal})
}
