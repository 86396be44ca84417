package backup

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

func agree([]string) error { return nil }

func TestAClusterInUseChangesOnlyWithConsent(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const lifeTime = "gc.life-time"
	test, live, dir := newSite(t, true), newSite(t, true), t.TempDir()
	for name, s := range map[string]*site{"shop": test, "billing": live} {
		s.add(name, "")
		s.fill(name, 3)
		grant := accessadmin.Grant{User: "reports", Right: accessadmin.Read, Keyspace: name}
		s.must(accessadmin.New(s.api()).Grant(t.Context(), accessadmin.Request{Grants: []accessadmin.Grant{grant}}))
	}
	test.must(accessadmin.New(test.api()).RevokeUser(t.Context(), "reports"))
	require.NoError(t, test.conn.ApplySettings(t.Context(), map[string]json.RawMessage{lifeTime: []byte(`"10m"`)}))
	test.create(dir, CreateOptions{})

	// Without consent, nothing changes.
	before, errNo := live.catalog(), errors.New("no")
	_, err := live.restore(dir, RestoreOptions{})
	require.ErrorContains(t, err, `the certificates and tokens of user "reports" are revoked`)

	var shown []string
	_, err = live.restore(dir, RestoreOptions{ApplySettings: true, Confirm: func(changes []string) error {
		shown = changes
		return errNo
	}})
	require.ErrorIs(t, err, errNo)
	require.Equal(t, []string{
		"the setting gc.life-time changes from 3h0m0s to 10m0s",
		`the certificates and tokens of user "reports" are revoked`,
		`user "reports" gets the permission read on keyspace shop`,
	}, shown)
	require.Equal(t, before, live.catalog())

	// One keyspace needs no consent, unless the settings come with it.
	live.add("copy", "")
	one := RestoreOptions{FromKeyspace: "shop", Keyspace: "copy", ApplySettings: true}
	_, err = live.restore(dir, one)
	require.ErrorContains(t, err, lifeTime)
	stored, err := live.conn.StoredSettings(t.Context())
	require.NoError(t, err)
	require.Empty(t, stored)
	one.ApplySettings = false
	live.mustRestore(dir, one)

	live.mustRestore(dir, RestoreOptions{Confirm: agree})
	live.requireNote(`these users are revoked, as in the backup's cluster: "reports"`)
	require.Equal(t, keyspace.Read, live.catalog().Named("shop").Grants["reports"])

	// A whole backup needs no consent if it only brings new users with their own keys, and leaves
	// the keyspaces as they are.
	other, otherDir := newSite(t, true), t.TempDir()
	other.add("wiki", "")
	other.fill("wiki", 3)
	grant := accessadmin.Grant{User: "wiki", Right: accessadmin.Write, Keyspace: "wiki"}
	other.must(accessadmin.New(other.api()).Grant(t.Context(), accessadmin.Request{Grants: []accessadmin.Grant{grant}}))
	other.create(otherDir, CreateOptions{})
	live.add("wiki", "")
	live.must(live.keyspaces().Disable(t.Context(), "wiki"))
	_, err = live.restore(otherDir, RestoreOptions{})
	require.ErrorContains(t, err, "keyspace wiki gets the backup's state")
	live.must(live.keyspaces().Enable(t.Context(), "wiki"))
	live.mustRestore(otherDir, RestoreOptions{})

	// A cluster without keys is new, even if it has keyspaces.
	fresh := newSite(t, true)
	fresh.add("other", "")
	fresh.mustRestore(dir, RestoreOptions{ApplySettings: true})
}
