package role

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
)

var pairSeed = flag.Int64("pair-seed", -1, "run only this seed of TestRevocationsSurviveSwitches")

// pairedSite is one of two clusters with a common clock. It remembers which events it could know of,
// from which the model derives the credentials that it must accept.
type pairedSite struct {
	*keyspace.Catalog
	t     *testing.T
	id    uint64
	now   *time.Time
	knows map[event]bool
}

// event is a change of credentials. Each has a second of its own.
type event struct {
	kind   string // "token", "rotate", "revoke" or "revoke user"
	serial string // the subject, or the exception of "revoke user"
	user   string
	at     time.Time
}

func newSites(t *testing.T) (east, west *pairedSite) {
	now := time.Unix(1000, 0)
	newSite := func(id uint64) *pairedSite {
		access := keyspace.Access{Enabled: true, TokensEnabled: true}
		return &pairedSite{Catalog: &keyspace.Catalog{Access: access}, t: t, id: id, now: &now, knows: make(map[event]bool)}
	}
	return newSite(1), newSite(2)
}

func (s *pairedSite) tick() time.Time {
	*s.now = s.now.Add(time.Second)
	return *s.now
}

func (s *pairedSite) pair(on bool) { s.SetPaired(on, s.id, s.tick()) }

func (s *pairedSite) newFolder(user string) keyspace.Caller {
	who := holder(user, s.tick().Unix())
	who.Serial = fmt.Sprintf("%x", s.now.Unix())
	return who
}

func (s *pairedSite) newToken(user string) keyspace.Caller {
	who := s.newFolder(user)
	s.Access.AddToken(keyspace.Token{Serial: who.Serial, User: user, Created: s.now.Unix(), Hash: "hash of " + who.Serial})
	s.knows[event{"token", who.Serial, user, *s.now}] = true
	return keyspace.Caller{User: user, Serial: who.Serial, Token: true}
}

func (s *pairedSite) revoke(who keyspace.Caller) {
	if !who.Token {
		s.Access.RevokeCertificates([]string{who.Serial})
	} else if s.Access.DeleteTokens(func(t keyspace.Token) bool { return t.Serial == who.Serial }) == 0 {
		return
	}
	s.knows[event{kind: "revoke", serial: who.Serial}] = true
}

func (s *pairedSite) rotate(who keyspace.Caller) {
	if t := s.Access.Token(who.Serial); t != nil && !t.Replaced {
		t.Replaced, t.Expires = true, s.tick().Unix()
		s.knows[event{"rotate", who.Serial, who.User, *s.now}] = true
	}
}

// revokeUser spares the folder except, which may be the zero value.
func (s *pairedSite) revokeUser(user string, except keyspace.Caller) {
	s.Access.RevokeUser(keyspace.RevokedUser{
		User: user, Until: s.tick().UnixNano(), ExceptSerial: except.Serial, ExceptCreated: except.Certificate.Created,
	})
	s.Access.DeleteTokens(func(t keyspace.Token) bool { return t.User == user })
	s.knows[event{"revoke user", except.Serial, user, *s.now}] = true
}

func (s *pairedSite) rekey(user string) keyspace.Caller {
	folder := s.newFolder(user)
	s.revokeUser(user, folder)
	return folder
}

// backup returns the site as a layer of its backup shows it.
func (s *pairedSite) backup() *pairedSite {
	stored, err := keyspace.Decode(catalog.VisibleTo(s.Catalog, keyspace.Caller{Privileged: true}).Encode())
	require.NoError(s.t, err)
	return &pairedSite{Catalog: stored, knows: maps.Clone(s.knows)}
}

func (s *pairedSite) follow(layer *pairedSite) {
	to := keyspace.Position{At: base.ComposeTS(s.tick().UnixMilli(), 0)}
	s.Standby.Role, s.Standby.Follower, s.Standby.Next = keyspace.Following, 1, to
	w := World{Now: to.At, Caller: holder("standby", 1), IsServer: func(user string) bool { return user == "store" }}
	for range 2 { // a follower repeats the request
		require.NoError(s.t, Apply(s.Catalog, standby.Request{Action: standby.Mirror, Follower: 1, Position: to, Catalog: layer.Clone()}, w))
	}
	require.NoError(s.t, s.Validate())
	maps.Copy(s.knows, layer.knows)
}

func (s *pairedSite) promote() { s.Standby = keyspace.Standby{} }

func (s *pairedSite) accepts(who keyspace.Caller) bool {
	t := s.Access.Token(who.Serial)
	return !s.Revokes(who) && (!who.Token || t.Hash == "hash of "+who.Serial && !t.ExpiredAt(*s.now))
}

// mustAccept is the model: a credential works unless the site knows of an event that ends it.
func (s *pairedSite) mustAccept(who keyspace.Caller, created time.Time) bool {
	for e := range s.knows {
		endsCredential := (e.kind == "revoke" || e.kind == "rotate") && e.serial == who.Serial
		endsUser := e.kind == "revoke user" && e.user == who.User && e.at.After(created) && e.serial != who.Serial
		if endsCredential || endsUser {
			return false
		}
	}
	return !who.Token || s.knows[event{"token", who.Serial, who.User, created}]
}

// Both sites issue and revoke, the standby lags, and a switch loses the layers that it has not applied.
func TestRevocationsSurviveSwitches(t *testing.T) {
	for seed := range int64(150) {
		if *pairSeed >= 0 {
			seed = *pairSeed
		}
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		serving, following := newSites(t)
		created := map[keyspace.Caller]time.Time{}
		var all []keyspace.Caller
		issued := func(who keyspace.Caller, secondsAgo time.Duration) {
			all, created[who] = append(all, who), serving.now.Add(-secondsAgo*time.Second)
		}
		for _, s := range []*pairedSite{serving, following} {
			issued(s.newToken("shop"), 0)
			s.pair(true)
		}

		var layers []*pairedSite
		for step := range 80 {
			s := []*pairedSite{serving, serving, following}[random.IntN(3)]
			user, some := []string{"shop", "reports", "kube"}[random.IntN(3)], all[random.IntN(len(all))]
			switch random.IntN(14) {
			case 0, 1, 2:
				issued(s.newToken(user), 0)
			case 3:
				issued(s.newFolder(user), 0)
			case 4, 5:
				s.revoke(some)
			case 6:
				s.rotate(some)
			case 7:
				issued(s.rekey(user), 1)
			case 8:
				s.revokeUser(user, keyspace.Caller{})
			case 9, 10:
				layers = append(layers, serving.backup())
			case 11, 12:
				if len(layers) > 0 {
					reached := random.IntN(len(layers))
					following.follow(layers[reached])
					layers = layers[reached:]
				}
			case 13:
				serving, following, layers = following, serving, nil
				serving.promote()
			}

			for _, who := range all {
				for _, s := range []*pairedSite{serving, following} {
					if want := s.mustAccept(who, created[who]); want != s.accepts(who) {
						t.Fatalf("-pair-seed %d, step %d: site %d should accept %+v: %t", seed, step, s.id, who, want)
					}
				}
			}
		}
	}
}

func TestAStandbyNamesWhatItsSourceStillAccepts(t *testing.T) {
	east, west := newSites(t)
	east.pair(true)
	west.pair(true)
	token, folder := east.newToken("billing"), east.newFolder("reports")
	east.rekey("kube")
	west.follow(east.backup())
	require.Empty(t, west.RevokedOnlyHere())

	east.revoke(token)
	east.revoke(folder)
	east.rekey("shop")
	east.rekey("admin")
	west.promote()
	east.follow(west.backup())
	require.Equal(t, []string{`user "shop"`, "token " + token.Serial, "certificate " + folder.Serial}, east.RevokedOnlyHere())

	west.revoke(token)
	west.revoke(folder)
	shop := west.rekey("shop")
	west.revokeUser("standby", keyspace.Caller{})
	east.follow(west.backup())
	require.Empty(t, east.RevokedOnlyHere())
	require.True(t, east.accepts(shop) && east.accepts(holder("standby", 1)))
}

func TestAnExistingStandbyKeepsItsCredentials(t *testing.T) {
	east, west := newSites(t)
	stolen := []keyspace.Caller{east.newFolder("shop"), west.newFolder("shop"), east.newFolder("reports")}
	west.follow(east.backup())

	valid := []keyspace.Caller{east.rekey("shop"), east.newToken("shop")}
	east.revoke(stolen[2])
	west.follow(east.backup())
	stolen = append(stolen, west.newFolder("shop"))
	require.Equal(t, []string{"shop"}, west.RekeyedAtSource())
	valid = append(valid, west.rekey("shop"), west.newToken("shop"))
	require.Empty(t, west.RekeyedAtSource())
	require.False(t, west.accepts(valid[1]), "without a pair, no token is copied")

	west.pair(true)
	require.False(t, west.accepts(stolen[2]), "the source may send no further layer")
	west.follow(east.backup())
	east.pair(true)
	west.follow(east.backup())
	require.Empty(t, west.RevokedOnlyHere())
	west.promote()
	east.follow(west.backup())

	for _, s := range []*pairedSite{east, west} {
		require.False(t, slices.ContainsFunc(stolen, s.accepts), "site %d", s.id)
		for _, who := range valid {
			require.True(t, s.accepts(who), "site %d: %+v", s.id, who)
		}
	}
}

func TestACopiedTokenEndsAlsoWithoutThePair(t *testing.T) {
	east, west := newSites(t)
	east.pair(true)
	west.pair(true)
	revoked, other := east.newToken("shop"), east.newToken("shop")
	west.follow(east.backup())

	east.pair(false)
	west.pair(false)
	east.revoke(revoked)
	later := east.newToken("shop")
	west.follow(east.backup())
	require.Equal(t, []bool{false, true, false}, []bool{west.accepts(revoked), west.accepts(other), west.accepts(later)})

	east.pair(true)
	west.pair(true)
	west.follow(east.backup())
	require.Equal(t, []bool{false, true, true}, []bool{west.accepts(revoked), west.accepts(other), west.accepts(later)})

	restored, _ := newSites(t)
	restored.id = 3
	restored.pair(true)
	restored.Access.TokensEnabled = false
	west.follow(restored.backup())
	require.Empty(t, west.Access.Tokens, "a restored source has no tokens, and could revoke none")
	require.False(t, west.Access.TokensEnabled)
}

// With permissions off, the backup job may lack the right to see the hashes.
func TestATokenWithoutItsHashIsCopiedLater(t *testing.T) {
	east, west := newSites(t)
	east.pair(true)
	west.pair(true)
	token := east.newToken("shop")

	east.Access.Enabled = false
	visible := catalog.VisibleTo(east.Catalog, holder("reports", 1))
	require.NotContains(t, string(visible.Encode()), "hash of")
	west.follow(&pairedSite{Catalog: visible})
	west.follow(east.backup())
	require.True(t, west.accepts(token))
}
