package backup

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// scheduler/internal/standby/exploration tries the decisions of a switch in every order. These stories show
// that the commands carry them out.

func TestACancelledPlannedSwitchLosesNothingWhenItIsRepeated(t *testing.T) {
	defer func(usual time.Duration) { batchTimeout = usual }(batchTimeout)
	batchTimeout = time.Second // the reload waits for twice as long
	source, copied, dir, j := newPair(t)
	source.demote()
	source.increment(dir, ChainOptions{}, 1)

	// The first attempt ends after its seal.
	first := copied.stepped(dir, StandbyOptions{})
	require.NoError(t, j.catchUp())
	first.identity.Promotion = true
	for _, action := range []standby.Action{standby.Promote, standby.Acquire, standby.Seal} {
		require.NoError(t, first.send(t.Context(), action, copied.catalog().Standby.Next))
	}

	require.NoError(t, Resume(t.Context(), source.address))
	source.write(row("k", "acknowledged"))
	source.demote()
	source.increment(dir, ChainOptions{}, 2)
	planned := PromoteOptions{Demotion: source.catalog().Standby.Final}

	require.ErrorIs(t, j.catchUp(), standby.ErrPromoting)
	for _, url := range []string{"", dir} {
		_, err := copied.promote(url, planned)
		require.ErrorContains(t, err, "the source has served again")
		require.Contains(t, copied.warnings(url), "flotilla standby reload")
	}

	require.NoError(t, ReloadStandby(t.Context(), copied.address))
	require.NoError(t, j.catchUp())
	source.follow(dir, ChainOptions{})
	result := copied.mustPromote(dir, planned)
	require.True(t, result.Lossless)
	require.EqualValues(t, 1, result.Number)
	copied.requireRows("k", []bulk.Row{row("k", "acknowledged")})
}

// warnings returns those of a promotion that the operator declines.
func (s *site) warnings(url string) (all string) {
	s.t.Helper()
	_, err := s.promote(url, PromoteOptions{Confirm: func(p Promotion) error {
		all = strings.Join(p.Warnings, "\n")
		return context.Canceled
	}})
	require.ErrorIs(s.t, err, context.Canceled)
	return all
}

func TestAPromotionEndsAtTheLastWholeLayer(t *testing.T) {
	t.Parallel()
	source, copied, dir, _ := newPair(t)
	source.write(row("k", "second"))
	whole := source.increment(dir, ChainOptions{}, 1)
	changesOf := func(number int, value string) string {
		source.write(row("k", value))
		added := source.increment(dir, ChainOptions{}, number)
		files, err := filepath.Glob(filepath.Join(dir, added.Backup.ID, "changes-0000000"+string(rune('0'+number))+"-*"))
		require.NoError(t, err)
		return files[0]
	}

	// The preview notices a missing file, and only the step notices a damaged one.
	damaged, missing := changesOf(2, "damaged"), changesOf(3, "missing")
	intact, err := os.ReadFile(damaged)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(damaged, make([]byte, len(intact)), 0o600))
	require.NoError(t, os.Remove(missing))

	var asked []Promotion
	result := copied.mustPromote(dir, PromoteOptions{Confirm: func(p Promotion) error {
		asked = append(asked, p)
		return nil
	}})
	require.Len(t, asked, 2)
	require.Equal(t, 2, asked[0].Layer)
	require.Contains(t, asked[0].Warnings[0], filepath.Base(missing))
	require.Equal(t, whole.Timestamp, asked[1].Timestamp)
	require.Contains(t, result.Warnings[0], "wrong checksum")
	copied.requireContentsOf(source, whole.Timestamp)
}

func TestARehearsedPromotionTakesNoNumber(t *testing.T) {
	t.Parallel()
	source, copied, dir, j := newPair(t)
	require.Zero(t, copied.mustPromote(dir, PromoteOptions{Rehearsal: true}).Number)
	require.ErrorContains(t, copied.catalog().CheckSite(), "rehearses")
	copied.write(row("k", "of the rehearsal"))
	_, err := copied.promote(dir, PromoteOptions{})
	require.ErrorContains(t, err, "in a rehearsal")

	// The source may be lost meanwhile, so the reload must not need a new layer.
	require.NoError(t, CheckSwitch(t.Context(), copied.address, Options{}))
	copied.demote()
	require.NoError(t, ReloadStandby(t.Context(), copied.address))
	require.NoError(t, j.catchUp())
	require.EqualValues(t, 1, copied.mustPromote(dir, PromoteOptions{}).Number)
	copied.requireContentsOf(source, 0)
}

func TestAnIdleJobHurriesAfterADemotion(t *testing.T) {
	t.Parallel()
	s := newSite(t, true)
	s.write(row("k", "v"))
	job := s.followEvery(time.Hour, t.TempDir(), ChainOptions{})
	job.await(func(a Added) bool { return a.Layer > 0 })
	s.demote()
	job.reach(s.now())
}

func TestADemotionNeedsARunningBackupJob(t *testing.T) {
	defer func(usual time.Duration) { plannedTimeout = usual }(plannedTimeout)
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("k", "v"))
	require.ErrorContains(t, CheckSwitch(t.Context(), s.address, Options{}), "no continuous backup")

	job := s.follow(dir, ChainOptions{})
	job.reach(s.now())
	require.NoError(t, CheckSwitch(t.Context(), s.address, Options{}))

	job.stop()
	plannedTimeout = 0
	require.ErrorContains(t, CheckSwitch(t.Context(), s.address, Options{}), "its backup job has added no layer")
	require.Equal(t, admin.RoleServing, s.role().Role)
}
