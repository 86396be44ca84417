package finding

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/internal/usage"
)

var (
	oldToken = usage.Credential{Serial: "9f2c41d07be35a68", Token: true}
	newToken = usage.Credential{Serial: "a1b2c3d4e5f60718", Token: true}
)

// rejectedUser returns an application that has been rejected for a minute, until last.
func rejectedUser(name string, why usage.Reason, last time.Time) User {
	first := last.Add(-time.Minute)
	return User{
		Name: name, Application: true, LastServed: first,
		Rejections: []Rejection{{Reason: why, Count: 60, First: first, Last: last, Credential: oldToken}},
	}
}

// requireFinding checks the only finding of a user, or that it has none if kind is nil.
func requireFinding(t *testing.T, w *world, u User, kind *Kind, story string) {
	var want []string
	if kind != nil {
		want = []string{kind.Code + ":" + u.Name}
	}

	w.state.Users = []User{u}
	list := w.look(0)
	assert.Equal(t, want, named(list), story)
	assert.Equal(t, kind != applicationLockedOut, list.Healthy, story)
}

func TestRejectionsLockOutOnlyAnApplicationThatIsNotServed(t *testing.T) {
	ago := func(d time.Duration) time.Time { return dawn.Add(-d) }
	served := func(u *User) { u.LastServed = dawn }
	usedNewToken := func(at time.Time) func(*User) {
		return func(u *User) {
			u.Credentials = []Credential{{Credential: oldToken, Last: ago(time.Hour), Revoked: true}, {Credential: newToken, Last: at}}
		}
	}

	for _, c := range []struct {
		story  string
		why    usage.Reason
		change func(*User)
		want   *Kind
	}{
		{"its only token is revoked", usage.Revoked, func(*User) {}, applicationLockedOut},
		{"a thief calls while it is served", usage.Revoked, served, revokedUsed},
		{"a thief calls while it is idle", usage.Revoked, usedNewToken(ago(time.Minute)), revokedUsed},
		{"its other token is older than the revocation", usage.Revoked, usedNewToken(ago(day)), applicationLockedOut},
		{"a thief calls since long, and a new leader has not seen the application", usage.Revoked, func(u *User) {
			u.Rejections[0].First, u.LastServed = ago(day), ago(time.Hour)
		}, revokedUsed},
		{"a thief calls since long, and the new token is revoked too", usage.Revoked, func(u *User) {
			u.Rejections[0].First, u.LastServed = ago(day), ago(time.Hour)
			u.Credentials = []Credential{{Credential: newToken, Last: u.LastServed, Revoked: true}}
		}, applicationLockedOut},
		{"it was removed", usage.Revoked, func(u *User) { u.Application = false }, revokedUsed},

		{"one instance has an expired token", usage.TokenExpired, served, applicationRejected},
		{"a thief has its rotated token", usage.TokenExpired, usedNewToken(ago(time.Minute)), applicationRejected},

		{"it has lost its only permission", usage.NoPermission, func(u *User) { u.Application = false }, applicationLockedOut},
		{"it may only read", usage.NoPermission, served, applicationRejected},
		{"its token was then revoked", usage.NoPermission, usedNewToken(dawn), nil},
		{"a person has tried twice", usage.NoPermission, func(u *User) { u.Rejections[0].Count = 2 }, nil},
		{"one burst was rejected", usage.NoPermission, func(u *User) { u.Rejections[0].First = ago(time.Second) }, nil},
		{"it has given up", usage.NoPermission, func(u *User) { *u = rejectedUser("shop", usage.NoPermission, ago(2*time.Minute)) }, applicationRejected},
		{"that was long ago", usage.NoPermission, func(u *User) { *u = rejectedUser("shop", usage.NoPermission, ago(6*time.Minute)) }, nil},
		{"it is served again", usage.NoPermission, func(u *User) {
			*u = rejectedUser("shop", usage.NoPermission, ago(time.Minute))
			served(u)
		}, nil},
	} {
		u := rejectedUser("shop", c.why, dawn)
		c.change(&u)
		requireFinding(t, newWorld(t, 3), u, c.want, c.story)
	}
}

func TestDisablingTokensLocksOutOnlyThoseInUse(t *testing.T) {
	for idle, want := range map[time.Duration]*Kind{0: applicationLockedOut, 10 * time.Minute: nil} {
		w := newWorld(t, 3)
		u := User{Name: "shop", Application: true, Credentials: []Credential{{Credential: oldToken, First: dawn.Add(-day), Last: dawn.Add(-idle)}}}
		requireFinding(t, w, u, nil, "tokens are on")

		w.state.TokensOff, w.now = true, dawn.Add(time.Minute)
		requireFinding(t, w, u, want, idle.String())
	}
}

func TestATokenExpiresOnlyWhileAProgramDependsOnIt(t *testing.T) {
	successor := func(first, last time.Duration) func(*User) {
		return func(u *User) {
			u.Credentials = append(u.Credentials, Credential{Credential: newToken, First: dawn.Add(first), Last: dawn.Add(last)})
		}
	}

	for _, c := range []struct {
		story  string
		change func(*User)
		want   *Kind
	}{
		{"it is in its last quarter", func(*User) {}, tokenExpiring},
		{"it is younger", func(u *User) { u.Credentials[0].Created = dawn.Add(-day) }, nil},
		{"it is younger, but rotated", func(u *User) { u.Credentials[0].Created, u.Credentials[0].Replaced = dawn.Add(-day), true }, tokenExpiring},
		{"it is revoked", func(u *User) { u.Credentials[0].Revoked = true }, nil},
		{"it is no longer used", func(u *User) { u.Credentials[0].Last = dawn.Add(-5 * day) }, nil},
		{"the program has a new one", successor(-time.Minute, 0), nil},
		{"only one instance has a new one", successor(-time.Hour, 0), tokenExpiring},
	} {
		u := User{Name: "shop", Credentials: []Credential{{
			Credential: oldToken, First: dawn.Add(-6 * day), Last: dawn.Add(-time.Minute), Created: dawn.Add(-9 * day), Expires: dawn.Add(day),
		}}}
		c.change(&u)
		requireFinding(t, newWorld(t, 3), u, c.want, c.story)
	}
}
