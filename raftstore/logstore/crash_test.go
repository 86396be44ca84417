package logstore_test

import (
	"flag"
	"fmt"
	"syscall"
	"testing"

	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

var seedFlag = flag.Uint64("seed", 1, "seed of the stories that are crashed")

const (
	storySteps    = 60
	crashesEach   = 6 // outcomes tried for each place of the cut
	stepsOnceMore = 3
)

// changesOf tells the whole story once and counts the changes it makes.
func changesOf(t *testing.T, seed uint64) uint64 {
	t.Helper()
	d := disk.New(seed)
	s, err := openOn(d, seed)
	require.NoError(t, err)
	require.NoError(t, newStory(seed).tell(s, storySteps))
	st := s.Stats()
	require.Greater(t, st.SegmentsRecycled+st.SegmentsRemoved, uint64(2), "the story is too short to purge")
	return d.Changes()
}

// cut tells the story on a disk whose power goes out at one change.
func cut(seed, change uint64) (*disk.Disk, *story) {
	d := disk.New(seed)
	d.CutAt(change)
	st := newStory(seed)
	if s, err := openOn(d, seed); err == nil {
		_ = st.tell(s, storySteps) // ends with the power
	}
	return d, st
}

// checkRecovered opens the log and checks that it holds what was acknowledged,
// with or without the write under way as a whole, and nothing else. It returns
// the model it found.
func checkRecovered(t *testing.T, d *disk.Disk, st *story, what string) (*logstore.Store, model) {
	t.Helper()
	s, err := openOn(d, 99)
	require.NoError(t, err, what)
	without := st.model.differs(s)
	if without == "" {
		return s, st.model
	}
	if st.next != nil {
		if st.next.differs(s) == "" {
			return s, st.next
		}
	}
	require.Fail(t, "not what was acknowledged", "%s: %s", what, without)
	return nil, nil
}

// What was acknowledged survives a power cut at every change of a story, whatever
// the cut makes of unsynced data; the write under way is there as a whole or not
// at all; and the log goes on. Method: cut, crash with several outcomes, recover,
// write more, lose everything unsynced once more, recover.
func TestPowerCutAtEveryChange(t *testing.T) {
	testlength.SkipIfShort(t)
	seed := *seedFlag
	t.Logf("seed %d", seed)
	all := changesOf(t, seed)
	for change := uint64(1); change <= all; change++ {
		image, st := cut(seed, change)
		for outcome := range uint64(testlength.Rounds(crashesEach)) {
			what := fmt.Sprintf("seed %d, cut at %d, outcome %d", seed, change, outcome)
			d := image.Clone()
			d.Crash(outcome)
			s, found := checkRecovered(t, d, st, what)

			after := &story{choose: seeded(outcome), model: found}
			require.NoError(t, after.tell(s, stepsOnceMore), what)
			d.Crash(outcome + 1)
			checkRecovered(t, d, after, what+", and again")
		}
	}
}

// Recovery may be cut as well, and again, and loses nothing by it.
func TestPowerCutDuringRecovery(t *testing.T) {
	seed := *seedFlag
	t.Logf("seed %d", seed)
	all := changesOf(t, seed)
	for change := uint64(1); change <= all; change += 3 {
		image, st := cut(seed, change)
		image.Crash(change)
		before := image.Changes()
		whole := image.Clone()
		_, err := openOn(whole, 99)
		require.NoError(t, err)
		for at := before + 1; at <= whole.Changes(); at++ {
			d := image.Clone()
			d.CutAt(at)
			_, err := openOn(d, 99)
			require.Error(t, err)
			d.Crash(at)
			checkRecovered(t, d, st, fmt.Sprintf("seed %d, cut at %d, recovery cut at %d", seed, change, at))
		}
	}
}

// What a start has shown stays. A killed process leaves a group in the page cache
// that was never synced; the next one reads it and may answer for it, so a later
// power cut must not take it back.
func TestWhatRecoveryShowedIsDurable(t *testing.T) {
	testlength.SkipIfShort(t)
	seed := *seedFlag
	t.Logf("seed %d", seed)
	all := changesOf(t, seed)
	for change := uint64(1); change <= all; change++ {
		image, st := cut(seed, change)
		image.Kill()
		_, shown := checkRecovered(t, image, st, fmt.Sprintf("seed %d, killed at %d", seed, change))
		for outcome := range uint64(testlength.Rounds(crashesEach)) {
			d := image.Clone()
			d.Crash(outcome)
			s, err := openOn(d, 99)
			require.NoError(t, err)
			require.Empty(t, shown.differs(s), "seed %d, killed at %d, outcome %d", seed, change, outcome)
		}
	}
}

// The first failed write or sync is the last word: nothing is answered after it,
// and what was answered before it is there. Method: fail the n-th of each kind.
func TestFirstFailureIsFinal(t *testing.T) {
	seed := *seedFlag
	for _, kind := range []disk.Kind{disk.Write, disk.Sync, disk.SyncDir, disk.Rename, disk.Create} {
		t.Run(string(kind), func(t *testing.T) {
			for nth := 1; ; nth += 1 + nth/8 {
				d, st := disk.New(seed), newStory(seed)
				seen, failed := 0, false
				d.Inject(func(op disk.Op) error {
					if op.Kind == kind {
						if seen++; seen == nth {
							failed = true
							return syscall.EIO
						}
					}
					return nil
				})
				s, err := openOn(d, seed)
				if err == nil {
					err = st.tell(s, storySteps)
				}
				if !failed {
					require.Greater(t, nth, 1)
					return
				}
				// The failure may hit the preparation of a segment that is not needed
				// yet; it is told when it is.
				require.True(t, err == nil || errors.Is(err, syscall.EIO), "%v", err)
				if s != nil && err != nil {
					more := &story{choose: st.choose, model: st.model}
					require.ErrorIs(t, more.tell(s, 5), err)
					require.ErrorIs(t, s.Purge(), err)
				}
				d.Inject(nil)
				d.Crash(uint64(nth))
				checkRecovered(t, d, st, fmt.Sprintf("seed %d, %s %d failed", seed, kind, nth))
			}
		})
	}
}

// A full disk is told, is final, and costs nothing that was acknowledged. Method:
// room for some segments, then more, and the story goes on.
func TestFullDisk(t *testing.T) {
	seed := *seedFlag
	for capacity := int64(20 << 10); capacity < 200<<10; capacity += 7 << 10 {
		d, st := disk.New(seed), newStory(seed)
		d.Capacity = capacity
		s, err := openOn(d, seed)
		if err == nil {
			for err == nil {
				err = st.write(s)
			}
			require.ErrorIs(t, st.write(s), err)
		}
		require.ErrorIs(t, err, syscall.ENOSPC)
		d.Kill()
		d.Capacity = 0
		what := fmt.Sprintf("seed %d, capacity %d", seed, capacity)
		s, found := checkRecovered(t, d, st, what)
		require.NoError(t, (&story{choose: st.choose, model: found}).tell(s, 20), what)
	}
}
