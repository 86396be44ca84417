package backup

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func promotionFiles(t *testing.T, dir string) []string {
	paths, err := filepath.Glob(filepath.Join(dir, "promotion-*"))
	require.NoError(t, err)
	return paths
}

func (s *site) awaitIdle(what string, wanted func(admin.IdleFollower) bool) {
	s.t.Helper()
	wait.Until(s.t, what, func() bool {
		idle := s.role().Idle
		return idle != nil && wanted(*idle)
	})
}

func TestTheFormatOfAPromotion(t *testing.T) {
	t.Parallel()
	p := keyspace.Promotion{Number: 2, Cluster: 7600000000000000002, At: 463960735547424770, Source: 7600000000000000001, Reached: 463960735547424768}
	name, data := announcement{Promotion: p}.name(), encodePromotion(p)
	described, err := os.ReadFile("FORMAT.md")
	require.NoError(t, err)
	require.Contains(t, string(described), name)
	require.Contains(t, string(described), string(data))

	decoded, err := decodePromotion(name, data)
	require.NoError(t, err)
	require.Equal(t, announcement{Promotion: p}, decoded)

	_, err = decodePromotion("promotion-00000003-7600000000000000002", data)
	require.ErrorContains(t, err, "is malformed")
	for n := range data {
		_, err = decodePromotion(name, data[:n])
		require.Error(t, err)
	}
}

func TestAnOldSiteDemotesItself(t *testing.T) {
	t.Parallel()
	east, west, eastDir, _ := newPair(t)
	westDir := t.TempDir()
	west.mustPromote(eastDir, PromoteOptions{})
	east.write(row("k", "only here"))

	// Neither a damaged file nor a higher promotion of another pair hides the right one.
	foreign := keyspace.Promotion{Number: 9, Cluster: 1, At: east.now(), Source: 2, Reached: east.now()}
	require.NoError(t, os.WriteFile(filepath.Join(westDir, announcement{Promotion: foreign}.name()), encodePromotion(foreign), 0o600))
	east.standBy(westDir, StandbyOptions{Wait: true})
	east.awaitIdle("a URL without backups is no problem", func(f admin.IdleFollower) bool { return f.Host != "" && f.Problem == "" })
	require.NoError(t, os.WriteFile(filepath.Join(westDir, "promotion-00000007-1"), nil, 0o600))
	east.awaitIdle("the follower reports the damage", func(f admin.IdleFollower) bool { return f.Problem != "" })
	require.Equal(t, admin.RoleServing, east.role().Role)

	var beforeTheCopy []string
	o := ChainOptions{CreateOptions: CreateOptions{Options: west.options}}
	o.Notify = func(string) { beforeTheCopy = promotionFiles(t, westDir) } // it remarks that a chain begins
	_, err := CreateIncremental(t.Context(), west.address, westDir, o)
	require.NoError(t, err)
	require.Len(t, beforeTheCopy, 3)
	requireVerified(t, westDir)
	load, err := east.stepped(westDir, StandbyOptions{}).source.newestLoad(t.Context(), new(keyspace.Standby), 0, 0)
	require.NoError(t, err)
	require.Equal(t, west.role().Number, load.catalog.Standby.Promotion.Number, "the full backup has the number")

	wait.Until(t, "the old site demotes itself", func() bool { return east.role().Yielded })
	require.Equal(t, west.role().Number, east.role().Successor.Number)
	require.Contains(t, east.contents(0)["/k"], hex.EncodeToString([]byte("only here")))

	// The number changes under a running job.
	east.follow(eastDir, ChainOptions{}).reach(east.now())
	west.standBy(eastDir, StandbyOptions{Wait: true})
	_, err = east.conn.ChangeRole(t.Context(), standby.Request{Action: standby.Resume, Force: true})
	require.NoError(t, err)
	wait.Until(t, "the other site demotes itself", func() bool { return west.role().Yielded })
	require.Equal(t, admin.RoleServing, east.role().Role)
}

func TestARehearsalAnnouncesNoPromotion(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("k", "v"))
	j, err := openChainJob(t.Context(), s.address, dir, ChainOptions{CreateOptions: CreateOptions{Options: s.options}})
	require.NoError(t, err)
	defer j.close()

	j.announcePromotion(t.Context(), &keyspace.Standby{Promotion: keyspace.Promotion{Number: 1}, Rehearsal: true})
	require.Empty(t, promotionFiles(t, dir))
}

func TestAFollowerThatCannotBeginSaysWhy(t *testing.T) {
	t.Parallel()
	s := newSite(t, true)
	s.standBy(t.TempDir(), StandbyOptions{Wait: true})
	s.awaitIdle("the follower reports the empty URL", func(f admin.IdleFollower) bool { return f.Unused && f.Problem != "" })

	s.write(row("k", "v"))
	s.awaitIdle("the URL may be the wrong one", func(f admin.IdleFollower) bool {
		return !f.Unused && strings.Contains(f.Problem, "no file of the other site")
	})
}

func TestAnAbandonedPromotionDemotesNobody(t *testing.T) {
	t.Parallel()
	east, west, eastDir, j := newPair(t)
	westDir := t.TempDir()
	awaitFile := func(pattern string) {
		wait.Until(t, "the job writes "+pattern, func() bool {
			found, _ := filepath.Glob(filepath.Join(westDir, pattern))
			return len(found) == 1
		})
	}
	west.follow(westDir, ChainOptions{})
	awaitFile("standby-00000000-*")

	// East has no follower yet, and keeps serving.
	west.mustPromote(eastDir, PromoteOptions{})
	awaitFile("promotion-00000001-*")
	west.demote()
	require.NoError(t, ReloadStandby(t.Context(), west.address))
	east.increment(eastDir, ChainOptions{}, 1)
	require.NoError(t, j.catchUp())
	awaitFile("standby-00000001-*")

	east.standBy(westDir, StandbyOptions{Wait: true})
	wait.Until(t, "east takes the number", func() bool { return east.role().Number == 1 })
	require.Equal(t, admin.RoleServing, east.role().Role)
}
