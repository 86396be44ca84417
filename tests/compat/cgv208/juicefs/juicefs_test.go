package juicefs

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/log"
	"github.com/tikv/client-go/v2/txnkv"
	"go.uber.org/zap"
)

const mounts, writersOfAMount = 8, 8

var seed = flag.Uint64("seed", rand.Uint64(), "of the writers' choices")

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%+v", err)
	}
}

func TestTxnSharedDirectories(t *testing.T) {
	scheduler := os.Getenv("FLOTILLA_SCHEDULER")
	if scheduler == "" {
		t.Fatal("FLOTILLA_SCHEDULER is not set; `make compat` starts a cluster and sets it")
	}
	t.Logf("-seed %d", *seed)
	log.SetLevel(zap.ErrorLevel)
	steps := 100
	if testing.Short() {
		steps = 20
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	var writers []*writer
	var tries [maxTries + 1]atomic.Int64
	for range mounts {
		client, err := txnkv.NewClient(strings.Split(scheduler, ","))
		check(t, err)
		defer func() { _ = client.Close() }()
		m := &mount{Client: client, tries: &tries}
		for range writersOfAMount {
			id := uint64(len(writers))
			writers = append(writers, &writer{mount: m, rand: rand.New(rand.NewPCG(*seed, id)), session: fmt.Sprint("volume\xfdS", id)})
		}
	}
	cuts := [][]byte{[]byte(inodeKey(11)), []byte(inodeKey(22)), []byte(inodeKey(directories + 1)), []byte(nextInode)}
	_, err := writers[0].SplitRegions(ctx, cuts, false, nil)
	check(t, err)

	began := time.Now()
	var running sync.WaitGroup
	for id, w := range writers {
		running.Go(func() {
			if err := w.work(ctx, steps); err != nil {
				t.Errorf("writer %d: %+v", id, err)
			}
		})
	}
	running.Wait()
	transactions, retries, most := 0, 0, 0
	for try := range tries {
		if n := int(tries[try].Load()); n > 0 {
			transactions, retries, most = transactions+n, retries+n*(try-1), try
		}
	}
	t.Logf("%d writers: %d transactions in %v, %d retries, at most %d tries", len(writers), transactions, time.Since(began), retries, most)
	var onePhase, async, twoPhases int64
	for mount := range slices.Chunk(writers, writersOfAMount) {
		m := &mount[0].modes
		onePhase, async, twoPhases = onePhase+m.onePhase.Load(), async+m.async.Load(), twoPhases+m.twoPhases.Load()
	}
	if t.Logf("%d commits in one phase, %d async, %d in two phases", onePhase, async, twoPhases); onePhase == 0 || async <= twoPhases {
		t.Error("too few transactions have committed in one round")
	}
	if retries == 0 {
		t.Error("the writers never conflicted")
	}
	check(t, writers[0].once(ctx, func(tx *tx) { checkVolume(t, tx, acknowledged(t, writers)) }))
}

// acknowledged returns the inodes that the writers have created and not removed.
func acknowledged(t *testing.T, writers []*writer) map[uint64]bool {
	files, renamed := map[uint64]bool{}, 0
	for _, w := range writers {
		renamed += w.renamed
		for _, inode := range w.created {
			if files[inode] {
				t.Errorf("the counter has handed out inode %d twice", inode)
			}
			files[inode] = true
		}
	}
	created := len(files)
	for _, w := range writers {
		for _, inode := range w.removed {
			if !files[inode] {
				t.Errorf("inode %d was removed twice, or never created", inode)
			}
			delete(files, inode)
		}
	}
	if t.Logf("%d files created, %d renamed, %d left", created, renamed, len(files)); renamed == 0 || len(files) == created {
		t.Error("too little for a test")
	}
	return files
}

// checkVolume expects exactly these files, each with one entry in the directory that its
// attribute names, and counters that agree.
func checkVolume(t *testing.T, tx *tx, files map[uint64]bool) {
	attributes, want := map[uint64]uint64{}, map[uint64]uint64{}
	for key, value := range tx.scan(inodePrefix) {
		inode := binary.BigEndian.Uint64([]byte(key))
		if key[8:] == "I" {
			attributes[inode] = value
			continue
		}
		if !files[value] || want[value] != 0 {
			t.Errorf("directory %d has an entry for inode %d, which was removed or has another entry", inode, value)
		}
		want[value] = inode
		want[inode]++
	}
	for inode := range files {
		if want[inode] == 0 {
			t.Errorf("inode %d is in no directory", inode)
		}
	}
	maps.DeleteFunc(attributes, func(_, value uint64) bool { return value == 0 }) // empty directories
	if !maps.Equal(attributes, want) {
		t.Errorf("the attributes are %v, but the entries say %v", attributes, want)
	}
	if total := tx.get(totalFiles); total != uint64(len(files)) {
		t.Errorf("the counter says %d files, want %d", total, len(files))
	}
}
