package keyspace

import (
	"encoding/json"
	"slices"
	"strings"
)

// RevokedUser revokes the certificates of one holder. The times are those of certinfo.Info.Created.
type RevokedUser struct {
	User  string `json:"user"`
	Until int64  `json:"until"` // folders that were created later are valid

	// One certificate may stay valid, whatever the clocks say. If it has a time of creation, its
	// renewals do too.
	ExceptSerial  string `json:"except_serial,omitempty"`
	ExceptCreated int64  `json:"except_created,omitempty"`

	// Precaution means that the name was given out without any sign of an earlier holder. Such an
	// entry spares administrators, and callers whose certificates cannot be checked.
	Precaution bool `json:"precaution,omitempty"`
}

// ErrCannotCheckUsers rejects a server that would admit revoked users, and all of its callers.
var ErrCannotCheckUsers = Denied.Errorf("the cluster has revoked users, and the release of the gateway or scheduler " +
	"that forwards this request cannot check them: upgrade it")

// Covers reports whether r revokes the caller's certificate.
func (r RevokedUser) Covers(who Caller) bool {
	// A precaution keeps a name's grants from its earlier holders. An administrator needs no grant,
	// and may have the name without the knowledge of whoever has given it out.
	if r.Precaution && who.Privileged {
		return false
	}

	created := who.Certificate.Created
	excepted := who.Serial == r.ExceptSerial || created != 0 && created == r.ExceptCreated
	return who.Certificate.Holder == r.User && created <= r.Until && !excepted
}

func byUser(a, b RevokedUser) int { return strings.Compare(a.User, b.User) }

// RevokedUser returns the entry of a user.
func (a *Access) RevokedUser(user string) (_ RevokedUser, found bool) {
	i, found := slices.BinarySearchFunc(a.RevokedUsers, RevokedUser{User: user}, byUser)
	if !found {
		return RevokedUser{}, false
	}
	return a.RevokedUsers[i], true
}

// RevokeUser adds an entry, and reports whether that has changed anything. Of two entries for one
// user the later counts, so the order in which a restore adds them does not matter.
func (a *Access) RevokeUser(r RevokedUser) (changed bool) {
	i, found := slices.BinarySearchFunc(a.RevokedUsers, r, byUser)
	if !found {
		a.RevokedUsers = slices.Insert(a.RevokedUsers, i, r)
		return true
	}

	old := a.RevokedUsers[i]
	if r.Until > old.Until {
		a.RevokedUsers[i] = r
	}
	a.RevokedUsers[i].Precaution = old.Precaution && r.Precaution
	return a.RevokedUsers[i] != old
}

// RevokesUsers reports whether there is an entry that no server may ignore.
func (a *Access) RevokesUsers() bool {
	return slices.ContainsFunc(a.RevokedUsers, func(r RevokedUser) bool { return !r.Precaution })
}

// RekeyedAtSource returns the users whose folders a standby has revoked because its source has replaced
// their keys, and who have no new folder here. A paired standby accepts the source's new folders.
func (c *Catalog) RekeyedAtSource() (users []string) {
	for _, r := range c.Access.RevokedUsers {
		if !c.Access.Pair.On && r.ExceptSerial != "" && r.Until == c.Standby.Source.Users[r.User].Applied {
			users = append(users, r.User)
		}
	}
	return users
}

func (a *Access) revokesHolder(who Caller) bool {
	r, found := a.RevokedUser(who.Certificate.Holder)
	return found && r.Covers(who)
}

func (a *Access) cannotCheck(who Caller) bool { return who.Certificate.Missing && a.RevokesUsers() }

// userPrefix begins a RevokedUser in the encoded list of serial numbers. The restore of an earlier
// release quotes it in its error.
const userPrefix = "this revoked user needs a newer release: "

// plainAccess has the fields of Access without its encoding.
type plainAccess Access

// MarshalJSON puts the revoked users among the serial numbers, except for precautions. No feature
// level keeps out the backup program of an earlier release, which drops unknown fields. It does
// copy this list, and its restore fails on such an entry before it grants anything.
func (a Access) MarshalJSON() ([]byte, error) {
	encoded := plainAccess(a)
	encoded.Revoked, encoded.RevokedUsers = slices.Clone(a.Revoked), nil
	for _, r := range a.RevokedUsers {
		if r.Precaution {
			encoded.RevokedUsers = append(encoded.RevokedUsers, r)
			continue
		}
		text, _ := json.Marshal(r) // no field can fail
		encoded.Revoked = append(encoded.Revoked, userPrefix+string(text))
	}

	slices.Sort(encoded.Revoked[len(a.Revoked):]) // the prefix sorts after all hexadecimal digits
	return json.Marshal(encoded)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (a *Access) UnmarshalJSON(body []byte) error {
	var encoded plainAccess
	if err := json.Unmarshal(body, &encoded); err != nil {
		return err
	}

	*a = Access(encoded)
	a.Revoked = nil
	for _, entry := range encoded.Revoked {
		text, isUser := strings.CutPrefix(entry, userPrefix)
		if !isUser {
			a.Revoked = append(a.Revoked, entry)
			continue
		}

		var r RevokedUser
		if err := json.Unmarshal([]byte(text), &r); err != nil {
			return err
		}
		a.RevokeUser(r)
	}
	return nil
}
