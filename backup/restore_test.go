package backup

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestKeysMoveToAnotherPrefix(t *testing.T) {
	skipIfShort(t)
	bothKinds(t, func(t *testing.T, transactional bool) {
		s, whole, part := newSite(t, transactional), t.TempDir(), t.TempDir()
		s.write(slices.Concat(sample("a/", 400), sample("b/", 900), sample("c/", 400))...)
		s.create(whole, CreateOptions{})
		s.create(part, CreateOptions{Prefix: []byte("b/")})
		for to, c := range map[string]struct {
			url, prefix string
			want        []bulk.Row
		}{
			"d/":       {part, "", sample("d/", 900)},
			"\xff\xff": {whole, "b/", sample("\xff\xff", 900)},
			"e":        {part, "b/00", nil},
			"f/":       {whole, "", slices.Concat(sample("f/a/", 400), sample("f/b/", 900), sample("f/c/", 400))},
			"g/":       {whole, "bb", []bulk.Row{}},
		} {
			if c.want == nil {
				for _, r := range sample("", 900) {
					c.want = append(c.want, bulk.Row{Key: append([]byte(to), r.Key[2:]...), Value: r.Value})
				}
			}
			restored, err := s.restore(c.url, RestoreOptions{Prefix: []byte(c.prefix), ToPrefix: []byte(to)})
			require.NoError(t, err, "%q", to)
			require.EqualValues(t, len(c.want), restored.Keys)
			s.requireRows(to, c.want)
		}

		s.write(row("c/"+strings.Repeat("long", 2047), ""))
		s.create(whole, CreateOptions{})
		_, err := s.restore(whole, RestoreOptions{Prefix: []byte("c/0"), ToPrefix: []byte("beside a long key/")})
		require.NoError(t, err)

		empty := newSite(t, transactional)
		_, err = empty.restore(part, RestoreOptions{Prefix: []byte("b/00000"), ToPrefix: []byte{}})
		require.ErrorContains(t, err, "would become empty")
		_, err = empty.restore(part, RestoreOptions{ToPrefix: []byte{}})
		require.NoError(t, err)
		empty.requireRows("", sample("", 900))
	})
}

func TestWhatCannotSucceedWritesNothing(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	from, dir := newSite(t, true), t.TempDir()
	from.write(sample("k/", 1000)...)
	from.Advance(time.Hour)
	identities, recipients := newKey(t)
	others, _ := newKey(t)
	from.create(dir, CreateOptions{Prefix: []byte("k/"), Recipients: recipients})

	raw := newSite(t, false)
	raw.write(row("a", "1"))
	_, err := raw.restore(dir, RestoreOptions{Identities: identities})
	require.ErrorIs(t, err, ErrWrongKind)

	to := newSite(t, true)
	to.write(row("k/zzz", "mine"))
	_, err = to.restore(dir, RestoreOptions{Identities: identities})
	require.ErrorContains(t, err, "is before the backup's")
	to.Advance(2 * time.Hour)
	for why, o := range map[string]RestoreOptions{
		"is encrypted":          {},
		"for another key":       {Identities: others},
		"not a secret key":      {Identities: recipients},
		`keys with the prefix`:  {Identities: identities},
		"cluster is not empty":  {Identities: identities, ToPrefix: []byte{}},
		"has only the keys":     {Identities: identities, Prefix: []byte("j")},
		"and the limit is 8192": {Identities: identities, ToPrefix: []byte(strings.Repeat("p", 8188))},
		"an id is latest, or":   {Identities: identities, ID: "../x"},
		"has no backup":         {Identities: identities, ID: "20260131T020000.123Z-9f3c2a1b"},
	} {
		for range 2 { // a rejected run does not claim the range
			_, err := to.restore(dir, o)
			require.ErrorContains(t, err, why)
		}
	}
	from.create(dir, CreateOptions{Unencrypted: true})
	_, err = to.restore(dir, RestoreOptions{ToPrefix: []byte("new/")})
	require.ErrorContains(t, err, "several clusters or prefixes")

	to.requireRows("", []bulk.Row{row("k/zzz", "mine")})
	regions, err := to.conn.Regions(t.Context(), nil)
	require.NoError(t, err)
	require.Len(t, regions, 1)
}

func TestAnInterruptedRestoreContinues(t *testing.T) {
	bothKinds(t, func(t *testing.T, transactional bool) {
		s, dir, rows := newSite(t, transactional), t.TempDir(), sample("k/", 2000)
		s.write(rows...)
		first := s.create(dir, CreateOptions{Prefix: []byte("k/")})
		interrupt := func(prefix string) {
			ctx, o := s.stoppingAt("loading", 100<<10)
			_, err := Restore(ctx, s.address, dir, RestoreOptions{Options: o, ToPrefix: []byte(prefix)})
			require.ErrorIs(t, err, context.Canceled)
			require.Less(t, len(s.rows(prefix)), len(rows))
		}
		interrupt("a/")
		interrupt("b/")
		s.bypassClaims()
		s.remove("a/00100") // as if one batch of a file had not arrived
		s.write(row("k/00000", "newer"))
		s.create(dir, CreateOptions{Prefix: []byte("k/")})

		restored, err := s.restore(dir, RestoreOptions{ToPrefix: []byte("a/")})
		require.NoError(t, err)
		require.Equal(t, first.ID, restored.Backup.ID, "it continues with the backup that it began with")
		s.requireRows("a/", sample("a/", 2000))
		_, err = s.restore(dir, RestoreOptions{ToPrefix: []byte("a/")})
		require.ErrorIs(t, err, ErrNotEmpty, "the claim ends with the restore")

		s.write(row("b/01999", "written by an application"))
		before := s.rows("b/")
		_, err = s.restore(dir, RestoreOptions{ToPrefix: []byte("b/")})
		require.ErrorIs(t, err, ErrNotEmpty)
		s.requireRows("b/", before)

		_, err = Prune(t.Context(), dir, PruneOptions{Keep: 1})
		require.NoError(t, err)
		_, err = s.restore(dir, RestoreOptions{ToPrefix: []byte("b/")})
		require.ErrorContains(t, err, "an unfinished restore has loaded a part of backup "+first.ID)
	})
}

func TestTheCheckFindsEveryDifference(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, dir := newSite(t, false), t.TempDir()
	s.write(sample("k/", 600)...)
	s.create(dir, CreateOptions{Prefix: []byte("k/")})
	for name, spoil := range map[string]func(key []byte){
		"changed": func(key []byte) { s.write(row(string(key), "other")) },
		"added":   func(key []byte) { s.write(row(string(key)+"x", "")) },
		"removed": func(key []byte) { s.remove(string(key)) },
		"expiring": func(key []byte) {
			s.write(bulk.Row{Key: key, Value: s.rows(string(key))[0].Value, Expires: inAnHour()})
		},
	} {
		for _, key := range []string{"00000", "00599"} {
			prefix := name + key + "/"
			s.options.Progress = func(p Progress) {
				if p.Step == "checking" && p.Bytes == 0 {
					s.bypassClaims()
					spoil([]byte(prefix + key))
				}
			}
			_, err := s.restore(dir, RestoreOptions{ToPrefix: []byte(prefix)})
			require.ErrorContains(t, err, "the cluster differs from", prefix)
		}
	}
}

func TestExpiredValuesAreLeftOut(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	from, to, dir, rows := newSite(t, false), newSite(t, false), t.TempDir(), sample("k/", 600)
	var lasting []bulk.Row
	for i := range rows {
		if rows[i].Expires = inAnHour() + int64(i%3)*7200; i%3 == 2 {
			lasting = append(lasting, rows[i])
		}
	}
	from.write(rows...)
	from.create(dir, CreateOptions{})
	to.Advance(4 * time.Hour)
	restored, err := to.restore(dir, RestoreOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 400, restored.Expired)
	to.requireRows("", lasting)
}

func TestSettingsAreAppliedOnRequest(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	from, to, dir := newSite(t, false), newSite(t, false, testcluster.Stores(3)), t.TempDir()
	settings := map[string]json.RawMessage{"replication.location-labels": []byte(`["zone"]`), "schedule.max-store-down-time": []byte(`"1h0m0s"`)}
	settings["gc.life-time"], settings["gc.rows-per-sec"] = []byte(`"168h0m0s"`), []byte("10000000")
	require.NoError(t, from.conn.ApplySettings(t.Context(), settings))
	from.write(row("k", "v"))
	stored := from.create(dir, CreateOptions{}).Settings
	require.Len(t, stored, len(settings))
	for _, apply := range []bool{false, true} {
		restored, err := to.restore(dir, RestoreOptions{ApplySettings: apply, Confirm: agree, ToPrefix: []byte(map[bool]string{false: "a", true: "b"}[apply])})
		require.NoError(t, err)
		require.Equal(t, stored, restored.Backup.Settings)
		now, err := to.conn.StoredSettings(t.Context())
		require.NoError(t, err)
		require.Equal(t, map[bool]map[string]json.RawMessage{false: {}, true: stored}[apply], now)
	}
}

func TestAChainHasTheSettingsOfTheRestoredTime(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("k", "v"))
	s.increment(dir, ChainOptions{}, 0)
	before := s.increment(dir, ChainOptions{}, 1)

	settings := map[string]json.RawMessage{"gc.life-time": []byte(`"168h0m0s"`)}
	require.NoError(t, s.conn.ApplySettings(t.Context(), settings))
	s.increment(dir, ChainOptions{}, 2)
	require.Equal(t, settings, s.mustRestore(dir, RestoreOptions{ToPrefix: []byte("a")}).Backup.Settings)
	require.Empty(t, s.mustRestore(dir, RestoreOptions{ToPrefix: []byte("b"), AtTimestamp: before.Timestamp}).Backup.Settings)
}

func TestAContinuedRestoreLoadsKeysThatExpireSoon(t *testing.T) {
	t.Parallel()
	s, dir, rows := newSite(t, false), t.TempDir(), sample("k/", 2)
	rows[1].Expires = time.Now().Add(clockMargin).Unix()
	s.write(rows...)
	s.create(dir, CreateOptions{Prefix: []byte("k/")})

	ctx, o := s.stoppingAt("checking", 0)
	_, err := Restore(ctx, s.address, dir, RestoreOptions{Options: o, ToPrefix: []byte("r/")})
	require.ErrorIs(t, err, context.Canceled)
	s.bypassClaims()
	s.remove("r/00001") // as if its batch had not arrived

	require.Zero(t, s.mustRestore(dir, RestoreOptions{ToPrefix: []byte("r/")}).Expired)
	require.Len(t, s.rows("r/"), 2)
}

func TestTimestampsAheadOfTheClockExpireNoKey(t *testing.T) {
	r := restoration{skew: 720 * time.Hour}
	require.False(t, r.expired(bulk.Row{Expires: inAnHour()}))
	require.True(t, r.expired(bulk.Row{Expires: 1}))
}

func TestABackupFromTheFutureIsRestoredOnRequest(t *testing.T) {
	t.Parallel()
	from, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	from.write(row("a", "1"))
	from.Advance(time.Hour)
	from.create(dir, CreateOptions{})

	to.requireRestores(dir, "a", RestoreOptions{AllowFuture: true}, row("a", "1"))
	to.requireNote("commit times go back")
}

func TestARevokedCertificateStaysRevoked(t *testing.T) {
	t.Parallel()
	s, other, dir := newSite(t, true), newSite(t, true), t.TempDir()
	revoke := func(s *site, serial string) {
		s.must(accessadmin.New(s.api()).Revoke(t.Context(), accessadmin.Request{Serials: []string{serial}}))
		s.must(accessadmin.New(s.api()).RevokeUser(t.Context(), "user-"+serial))
	}
	requireRevoked := func(o RestoreOptions, want ...string) *site {
		to := newSite(t, true)
		to.mustRestore(dir, o)
		require.Equal(t, want, to.catalog().Access.Revoked)
		require.Equal(t, s.catalog().Access.RevokedUsers[:len(want)], to.catalog().Access.RevokedUsers)
		return to
	}

	s.write(row("a", "1"))
	plain := s.create(dir, CreateOptions{})
	s.increment(dir, ChainOptions{}, 0)
	before := s.increment(dir, ChainOptions{}, 1)
	revoke(s, "a1")
	s.increment(dir, ChainOptions{}, 2)
	requireRevoked(RestoreOptions{AtTimestamp: before.Timestamp}, "a1")

	identities, recipients := newKey(t)
	revoke(s, "b2")
	s.increment(dir, ChainOptions{CreateOptions: CreateOptions{Recipients: recipients}}, 1)
	s.create(dir, CreateOptions{Prefix: []byte("a"), AllowEmpty: true, Unencrypted: true})
	revoke(other, "c3")
	other.create(dir, CreateOptions{Unencrypted: true})
	requireRevoked(RestoreOptions{ID: plain.ID, Identities: identities}, "a1", "b2")
	requireRevoked(RestoreOptions{ID: plain.ID}, "a1").requireNote("may be admitted again")
}

func TestTheNewHolderOfANameDoesNotGetItsEarlierGrants(t *testing.T) {
	t.Parallel()
	s, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	access := accessadmin.New(s.api())
	reading := func(name string) accessadmin.Request {
		return accessadmin.Request{Grants: []accessadmin.Grant{{User: "reports", Right: accessadmin.Read, Keyspace: name}}}
	}

	s.write(row("a", "1"))
	for _, name := range []string{"payroll", "public"} {
		s.add(name, "")
		s.must(access.Grant(t.Context(), reading(name)))
	}
	before := s.create(dir, CreateOptions{})

	s.must(access.Revoke(t.Context(), accessadmin.Request{Grants: []accessadmin.Grant{{User: "reports", Keyspace: "payroll"}}}))
	s.must(access.Revoke(t.Context(), accessadmin.Request{Users: []accessadmin.RevokedUser{{User: "reports", ExceptSerial: "b2"}}}))
	s.create(dir, CreateOptions{})

	to.mustRestore(dir, RestoreOptions{ID: before.ID})
	require.Empty(t, to.catalog().Named("payroll").Grants)
	require.Contains(t, to.catalog().Named("public").Grants, "reports")
	to.requireNote("read on keyspace payroll")
}
