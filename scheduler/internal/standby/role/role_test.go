package role

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
)

// Requests may be delayed and repeated, so the invariants must hold for any sequence of them.
func TestInvariantsHoldForAnyRequests(t *testing.T) {
	actions := []standby.Action{
		standby.Demote, standby.Finalize, standby.Resume, standby.Reload, standby.Promote, standby.Acquire, standby.Acquire,
		standby.Release, standby.Begin, standby.Begin, standby.Commit, standby.Commit, standby.Commit, standby.Seal, standby.Open,
	}
	promotions := 0
	for seed := range uint64(300) {
		random, c := rand.New(rand.NewPCG(seed, 0)), new(keyspace.Catalog)
		for now := uint64(1); now < 600; now++ {
			req := standby.Request{
				Action: actions[random.IntN(len(actions))], Follower: 1 + random.Uint64N(2), Promotion: random.IntN(3) == 0,
				Position: keyspace.Position{Cluster: 1 + random.Uint64N(8)/7, At: 1 + now + random.Uint64N(40) - min(now, 30), Load: random.IntN(3) == 0},
			}
			if random.IntN(2) == 0 {
				req.Position = c.Standby.Next
			}

			next := c.Clone()
			if Apply(next, req, World{Now: now, FollowerAlive: random.IntN(2) == 0}) != nil {
				continue
			}
			before, after := c.Standby, next.Standby
			c = next

			if before.Follows() && after.Role == keyspace.Serving {
				promotions++
				require.True(t, before.Reached.IsSet() && !before.Next.IsSet(), "seed %d", seed)
			}
			if before.Next.IsSet() && after.Next != before.Next {
				require.True(t, after.Reached == before.Next || after.Next.Load, "seed %d", seed)
			}
			if after.Reached != before.Reached && before.Reached.IsSet() && after.Reached.IsSet() {
				require.Greater(t, after.Reached.At, before.Reached.At, "seed %d", seed)
				require.Equal(t, before.Reached.Cluster, after.Reached.Cluster, "seed %d", seed)
				require.Equal(t, before.Follower, req.Follower, "seed %d", seed)
				require.False(t, before.Sealed, "seed %d", seed)
			}
			if !before.Follows() && after.Follows() {
				require.True(t, before.Reload && after.Next.Load, "seed %d", seed)
			}
		}
	}
	require.Greater(t, promotions, 50)
}

// copyOf is a standby whose keyspaces are ready as soon as the scheduler has been asked for them.
type copyOf struct {
	*keyspace.Catalog
	t      *testing.T
	source *keyspace.Catalog
	now    time.Time
	silent []uint64
}

func newCopy(t *testing.T) *copyOf {
	c := &copyOf{Catalog: new(keyspace.Catalog), t: t, source: new(keyspace.Catalog), now: time.Unix(1000, 0)}
	c.Access.Enabled, c.source.Access.Enabled = true, true
	for _, action := range []standby.Action{standby.Demote, standby.Reload, standby.Acquire} {
		require.NoError(t, c.apply(standby.Request{Action: action, Empty: true}))
	}
	return c
}

func (c *copyOf) apply(req standby.Request) error {
	req.Follower = 1
	return Apply(c.Catalog, req, World{
		Now: base.ComposeTS(c.now.UnixMilli(), 0), IsServer: func(user string) bool { return user == "store" },
		Caller: holder("standby", 1), SilentStores: c.silent,
	})
}

func holder(user string, createdSecond int64) keyspace.Caller {
	created := time.Unix(createdSecond, 0).UnixNano()
	return keyspace.Caller{User: user, Serial: "1", Certificate: certinfo.Info{Holder: user, Created: created}}
}

// settle ends the creations and the drops of a catalog.
func settle(c *keyspace.Catalog) {
	for i := range c.Keyspaces {
		switch k := &c.Keyspaces[i]; {
		case k.State == keyspace.Creating:
			k.State, c.Reservation = keyspace.Enabled, keyspace.Reserved
		case k.DropAt != 0:
			k.State, k.DropAt = keyspace.Tombstone, 0
		}
	}
}

func (c *copyOf) createAtSource(name string) *keyspace.Keyspace {
	require.NoError(c.t, lifecycle.Create(c.source, lifecycle.Spec{Name: name}, kind.Transactional, c.now))
	settle(c.source)
	return c.source.Named(name)
}

func (c *copyOf) step() {
	c.now = c.now.Add(10 * time.Second)
	to := keyspace.Position{At: base.ComposeTS(c.now.UnixMilli(), 0), Load: c.Standby.Reload}
	require.NoError(c.t, c.apply(standby.Request{Action: standby.Begin, Position: to}))
	for range 3 {
		settle(c.Catalog)
		require.NoError(c.t, c.apply(standby.Request{Action: standby.Mirror, Position: to, Catalog: c.source.Clone()}))
	}
	require.Nil(c.t, Pending(c.Catalog, c.source))
	require.NoError(c.t, c.apply(standby.Request{Action: standby.Commit, Position: to}))
	require.NoError(c.t, c.Validate())
}

func TestAKeyspaceWithAReusedNameGetsANewCopy(t *testing.T) {
	c := newCopy(t)
	c.createAtSource("shop").Grants = keyspace.Grants{"old": keyspace.Write}
	c.step()
	first := c.Named("shop").ID

	c.source.Keyspaces = c.source.Keyspaces[:1]
	shop := c.createAtSource("shop")
	shop.Grants, shop.State, shop.DropAt = keyspace.Grants{"new": keyspace.Read}, keyspace.Disabled, 1
	c.step()
	require.NotEqual(t, first, c.Named("shop").ID)
	require.Equal(t, shop.Grants, c.Named("shop").Grants)
	require.Equal(t, []string{"shop"}, c.Standby.Source.Dropping)
	require.Zero(t, c.Named("shop").DropAt, "the source can still undo its drop")
}

func TestRevokedUsersStayOut(t *testing.T) {
	c := newCopy(t)
	c.Access.Backup = []string{backupJob}
	c.source.Access.Backup = []string{"auditor"}
	c.createAtSource("shop").Grants = keyspace.Grants{"shop": keyspace.Write, "reports": keyspace.Read}
	revoke := func(user string) {
		c.source.Access.RevokeUser(keyspace.RevokedUser{User: user, Until: c.now.UnixNano()})
	}
	revoke("alice")
	c.source.Access.AddToken(keyspace.Token{Serial: "a", User: "reports"})
	c.step()
	require.False(t, c.Revokes(holder("alice", 1005)), "an old revocation spares the new cluster's own folders")

	// The folder and the token are younger than the revocation, which the standby did not know yet.
	for _, user := range []string{"shop", "admin", "standby", "store"} {
		revoke(user)
	}
	c.Access.AddToken(keyspace.Token{Serial: "b", User: "shop", Created: 1015})
	c.source.Access.Revoked, c.source.Access.Backup, c.source.Access.Tokens = []string{"1f"}, nil, nil
	delete(c.source.Named("shop").Grants, "reports")
	c.step()

	require.True(t, c.Revokes(holder("shop", 1015)))
	require.Empty(t, c.Access.Tokens)
	require.False(t, c.Revokes(holder("admin", 1)) || c.Revokes(holder("standby", 1)) || c.Revokes(holder("store", 1)))
	require.False(t, c.Allows(holder("reports", 1), c.Named("shop"), keyspace.Read))
	require.Equal(t, []string{backupJob}, c.Access.Backup)
	require.True(t, c.Standby.Source.Users["admin"].Spared)
	require.Equal(t, []string{"1f"}, c.Standby.Source.Revoked)
	require.Equal(t, []string{"reports"}, c.Standby.Source.LostTokens)

	c.step()
	require.False(t, c.Revokes(holder("shop", 1025)), "a folder from after the revocation stays valid")
}

func TestAKeyThatBothSitesHaveReplacedStaysValidOnTheWayBack(t *testing.T) {
	rekey := func(c *keyspace.Catalog, user string, second int64) {
		at := time.Unix(second, 0).UnixNano()
		c.Access.RevokeUser(keyspace.RevokedUser{User: user, Until: at, ExceptSerial: "a", ExceptCreated: at})
	}
	c := newCopy(t)
	c.source.Standby.Promoted = base.ComposeTS(800_000, 0)
	for user, second := range map[string]int64{"before": 700, "after": 900} {
		rekey(c.Catalog, user, 600)
		rekey(c.source, user, second)
	}
	c.step()
	require.False(t, c.Revokes(holder("before", 600)))
	require.True(t, c.Revokes(holder("after", 600)))
}

func TestNoStepBeginsThatWouldWaitForASilentStore(t *testing.T) {
	c := newCopy(t)
	c.createAtSource("shop")
	c.step()
	begin := func() error {
		attempt := *c
		attempt.Catalog = c.Clone()
		return attempt.apply(standby.Request{Action: standby.Begin, Position: keyspace.Position{At: c.Standby.Reached.At + 1}, Catalog: c.source})
	}

	c.silent = []uint64{3}
	c.source.Keyspaces = c.source.Keyspaces[:1]
	require.NoError(t, begin(), "a drop can end later")
	c.createAtSource("shop")
	require.ErrorContains(t, begin(), "needs the stores [3]")

	require.ErrorIs(t, c.apply(standby.Request{Action: standby.Reload, Empty: true}), errOutOfOrder)
}

func TestARecoveredStandbyNeedsAReload(t *testing.T) {
	c := newCopy(t)
	c.step()
	w := World{Now: c.Standby.Loaded + 2, Recovered: c.Standby.Loaded + 1}
	later := keyspace.Position{At: c.Standby.Reached.At + 1}
	for _, action := range []standby.Action{standby.Begin, standby.Commit, standby.Promote} {
		require.ErrorIs(t, Apply(c.Clone(), standby.Request{Action: action, Follower: 1, Position: later}, w), errRecovered)
	}
}
