package access

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security"
)

func holder(name, serial string, created int64) keyspace.Caller {
	return keyspace.Caller{User: name, Serial: serial, Certificate: certinfo.Info{Holder: name, Created: created}}
}

func revokerAt(nanosecond int64) userRevoker {
	return userRevoker{who: holder("admin", "ad", 1), now: time.Unix(0, nanosecond), isServer: func(string) bool { return false }}
}

func mustRevoke(t *testing.T, u userRevoker, c *keyspace.Catalog, r accessadmin.RevokedUser) {
	t.Helper()
	_, err := u.revoke(c, r)
	require.NoError(t, err)

	decoded, err := keyspace.Decode(c.Encode())
	require.NoError(t, err)
	require.Equal(t, c, decoded)
}

func TestRevocationsHoldWhenClocksDiffer(t *testing.T) {
	c, u := new(keyspace.Catalog), revokerAt(100)
	ahead, behind, renewed := holder("shop", "a", 500), holder("shop", "b", 50), holder("shop", "c", 50)
	u.sightings = []sighting{{Who: ahead}}

	mustRevoke(t, u, c, accessadmin.RevokedUser{User: "shop", ExceptSerial: "b", ExceptCreated: time.Unix(0, 50)})
	require.True(t, c.Revokes(ahead))
	require.True(t, c.Revokes(holder("shop", "d", 0)), "a folder of an earlier release")
	require.False(t, c.Revokes(behind))
	require.False(t, c.Revokes(renewed))

	mustRevoke(t, revokerAt(10), c, accessadmin.RevokedUser{User: "shop"})
	require.True(t, c.Revokes(ahead))
	require.True(t, c.Revokes(renewed))
	require.JSONEq(t,
		`{"revision":0,"access":{"revoked":["this revoked user needs a newer release: {\"user\":\"shop\",\"until\":501}"]}}`,
		string(c.Encode()))
}

func TestANameWithAnEarlierHolderIsNoPrecaution(t *testing.T) {
	c, u := new(keyspace.Catalog), revokerAt(100)
	r := accessadmin.RevokedUser{User: "shop", ExceptSerial: "b", Precaution: true}
	behindOldGateway := keyspace.Caller{User: "shop", Serial: "b", Certificate: certinfo.Info{Missing: true}}

	mustRevoke(t, u, c, r)
	require.False(t, c.Access.RevokesUsers())
	require.True(t, c.Revokes(holder("shop", "a", 0)))
	require.False(t, c.Revokes(behindOldGateway))

	u.sightings = []sighting{{Who: holder("shop", "a", 0)}}
	mustRevoke(t, u, c, r)
	mustRevoke(t, revokerAt(200), c, r) // a later precaution does not weaken it
	require.True(t, c.Access.RevokesUsers())
	require.ErrorContains(t, c.CheckCertificates(behindOldGateway), "upgrade it")
}

func TestOneAdministratorRemains(t *testing.T) {
	c, u := new(keyspace.Catalog), revokerAt(100)
	r := accessadmin.RevokedUser{User: "admin", Until: time.Unix(0, 50)}
	u.force = true
	_, err := u.revoke(c, r)
	require.ErrorContains(t, err, "yourself")

	u.restored = true
	mustRevoke(t, u, c, r)
	require.False(t, c.Revokes(u.who))

	_, err = unlessRevoked(holder("admin", "a", 2), turn(true, ""))(c)
	require.ErrorContains(t, err, "is revoked")
}

func TestAMemberForwardsTheHolder(t *testing.T) {
	var p Port
	p.Guard.TLS = &security.TLS{PeerCN: []string{"store"}}
	forwarded := func(header string) keyspace.Caller {
		return p.original(keyspace.Caller{Privileged: true}, []string{header})
	}

	who := holder("alice", "a", 5)
	require.Equal(t, who, forwarded(encode(who)))
	require.True(t, forwarded("user=admin&serial=a&privileged=true").Certificate.Missing)
	require.False(t, forwarded("user=store&serial=a&privileged=true").Certificate.Missing)
}

func TestACertificateIsReportedUntilItIsReplaced(t *testing.T) {
	var leader, follower seenTable
	c, now := new(keyspace.Catalog), time.Unix(1000, 0)
	old, renewed := holder("shop", "a", 1), holder("shop", "b", 1)
	old.Certificate.Expires, renewed.Certificate.WarnFrom, renewed.Certificate.Expires = 2000, 1e8, 2e8
	reported := func() map[string]time.Time { return expiring(c, leader.sightings(now), now) }

	follower.noteRequest(old, now)
	leader.learn(follower.sightings(now))
	now = now.Add(24 * time.Hour)
	require.Equal(t, map[string]time.Time{"shop": time.Unix(2000, 0)}, reported())

	leader.note(renewed, now, 0)
	require.Empty(t, reported())

	now = now.Add(time.Minute)
	leader.note(old, now, 0)
	require.Len(t, reported(), 1, "another machine still has the old folder")

	c.Access.Revoked = []string{"a"}
	require.Empty(t, reported())
}
