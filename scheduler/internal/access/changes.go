package access

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

const maxUserBytes = 256

var validSerial = regexp.MustCompile(`^[0-9a-f]{1,64}$`)

func invalid(format string, args ...any) error {
	return errcode.New(errcode.InvalidRequest, fmt.Sprintf(format, args...))
}

func notFound(format string, args ...any) error {
	return errcode.New(errcode.NotFound, fmt.Sprintf(format, args...))
}

func notMet(format string, args ...any) error {
	return errcode.New(errcode.FailedPrecondition, fmt.Sprintf(format, args...))
}

// CheckUser returns an error unless a user can have the name.
func CheckUser(name string) error {
	switch {
	case keyspace.HasSecret(name):
		return keyspace.ErrSecretAsName
	case name == "" || len(name) > maxUserBytes:
		return invalid("the name of a user has 1 to %d bytes, not %d", maxUserBytes, len(name))
	case strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) || name != strings.TrimSpace(name):
		return invalid("the name %q has an invisible character", name)
	}
	return nil
}

// parseSerial accepts the notations of openssl, and returns that of keyspace.Caller.
func parseSerial(text string) (string, error) {
	digits := strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "serial="), "0x")
	if digits = strings.ReplaceAll(digits, ":", ""); !validSerial.MatchString(digits) {
		return "", invalid("%.80q is not a serial number: give up to 64 hexadecimal digits", text)
	}
	return cmp.Or(strings.TrimLeft(digits, "0"), "0"), nil
}

// A change is applied to a catalog, and returns what it has done for the audit log.
type change func(*keyspace.Catalog) (done []string, err error)

// forEach returns the change that applies a request. The functions return "" if they change
// nothing.
func forEach(
	req accessadmin.Request,
	onGrant func(*keyspace.Catalog, accessadmin.Grant) (string, error),
	onSerial func(*keyspace.Access, string) (string, error),
	onUser func(*keyspace.Catalog, accessadmin.RevokedUser) (string, error),
) change {
	return func(c *keyspace.Catalog) (done []string, err error) {
		if len(req.Grants)+len(req.Serials)+len(req.Users) == 0 {
			return nil, invalid("the request names no grant and no serial number, and no user")
		}
		if req.IfRevision != 0 && req.IfRevision != c.Revision {
			return nil, notMet("the users or the keyspaces have changed since revision %d", req.IfRevision)
		}

		for _, u := range req.Users {
			text, err := onUser(c, u)
			if err != nil {
				return nil, err
			}
			done = append(done, text)
		}
		for _, g := range req.Grants {
			text, err := onGrant(c, g)
			if err != nil {
				return nil, err
			}
			done = append(done, text)
		}
		for _, given := range req.Serials {
			serial, err := parseSerial(given)
			if err != nil {
				return nil, err
			}
			text, err := onSerial(&c.Access, serial)
			if err != nil {
				return nil, err
			}
			done = append(done, text)
		}
		return slices.DeleteFunc(done, func(text string) bool { return text == "" }), nil
	}
}

// usersWith returns the list of a permission on the whole cluster, or nil for any other permission.
func usersWith(c *keyspace.Catalog, permission string) *[]string {
	switch permission {
	case accessadmin.Hold:
		return &c.Access.Hold
	case accessadmin.Backup:
		return &c.Access.Backup
	}
	return nil
}

// locate checks a grant, and returns the table that it belongs in, or nil if it names no keys.
func locate(c *keyspace.Catalog, g accessadmin.Grant) (table *keyspace.Grants, keys string, err error) {
	switch {
	case usersWith(c, g.Right) != nil && (g.Outside || g.Keyspace != ""):
		return nil, "", invalid("the right %s concerns the whole cluster: name no keys", g.Right)
	case usersWith(c, g.Right) != nil:
		return nil, "", nil
	case g.Right != accessadmin.Read && g.Right != accessadmin.Write:
		return nil, "", invalid("the right %.40q is not read, write, hold or backup", g.Right)
	case g.Outside == (g.Keyspace != ""):
		return nil, "", invalid("name either a keyspace or the keys outside all keyspaces")
	case g.Outside:
		return &c.Access.Outside, "the keys outside all keyspaces", nil
	}
	k := c.Named(g.Keyspace)
	if k == nil {
		return nil, "", notFound("keyspace %.80q: not found", g.Keyspace)
	}
	return &k.Grants, fmt.Sprintf("keyspace %q", k.Name), nil
}

func grant(c *keyspace.Catalog, g accessadmin.Grant) (string, error) {
	if err := CheckUser(g.User); err != nil {
		return "", err
	}

	table, keys, err := locate(c, g)
	switch {
	case err != nil:
		return "", err
	case table == nil && insert(usersWith(c, g.Right), g.User):
		return fmt.Sprintf("user %q is granted %s", g.User, g.Right), nil
	case table == nil || (*table)[g.User] == keyspace.Right(g.Right):
		return "", nil
	case *table == nil:
		*table = make(keyspace.Grants)
	}
	(*table)[g.User] = keyspace.Right(g.Right)
	return fmt.Sprintf("user %q is granted %s on %s", g.User, g.Right, keys), nil
}

// revoke fails if there is no such grant, so that a mistyped name does not look like a success.
func revoke(c *keyspace.Catalog, g accessadmin.Grant) (string, error) {
	// Earlier releases have accepted a secret as a name, and such a grant must be removable.
	shown := keyspace.HideSecrets(g.User)
	if err := CheckUser(shown); err != nil {
		return "", err
	}

	g.Right = cmp.Or(g.Right, accessadmin.Read)
	table, keys, err := locate(c, g)
	switch {
	case err != nil:
		return "", err
	case table == nil && remove(usersWith(c, g.Right), g.User):
		return fmt.Sprintf("user %q loses %s", g.User, g.Right), nil
	case table == nil:
		return "", notFound("user %q does not have the right %s", shown, g.Right)
	case (*table)[g.User] == "":
		return "", notFound("user %q has no right on %s", shown, keys)
	}
	delete(*table, g.User)
	return fmt.Sprintf("user %q loses its right on %s", g.User, keys), nil
}

func admitCertificate(a *keyspace.Access, serial string) (string, error) {
	if !remove(&a.Revoked, serial) {
		return "", notFound("certificate %s is not revoked", serial)
	}
	return fmt.Sprintf("certificate %s is admitted again", serial), nil
}

// revokeCertificate spares the certificates without which the revocation could not be undone, and
// those in inUse.
func revokeCertificate(who keyspace.Caller, members []member, inUse map[string][]string) func(*keyspace.Access, string) (string, error) {
	return func(a *keyspace.Access, serial string) (string, error) {
		switch i := slices.IndexFunc(members, func(m member) bool { return m.Serial == serial }); {
		case serial == who.Serial:
			return "", notMet("certificate %s is your own: revoke it with another administrator's certificate", serial)
		case i >= 0:
			return "", notMet("%s uses certificate %s: restart it with a new one, or remove the member first", members[i].name, serial)
		case len(inUse[serial]) > 0 && !slices.Contains(a.Revoked, serial):
			return "", notMet("revoking certificate %s would cut off %s: restart each with a new certificate first, or use --force",
				serial, strings.Join(inUse[serial], ", "))
		case !insert(&a.Revoked, serial):
			return "", nil
		}
		return fmt.Sprintf("certificate %s is revoked", serial), nil
	}
}

func turn(on bool, text string) change {
	return func(c *keyspace.Catalog) ([]string, error) {
		if c.Access.Enabled == on {
			return nil, nil
		}
		c.Access.Enabled = on
		return []string{text}, nil
	}
}

// insert and remove report whether they have changed a sorted list.
func insert(list *[]string, name string) bool {
	i, found := slices.BinarySearch(*list, name)
	if !found {
		*list = slices.Insert(*list, i, name)
	}
	return !found
}

func remove(list *[]string, name string) bool {
	i, found := slices.BinarySearch(*list, name)
	if found {
		*list = slices.Delete(*list, i, i+1)
	}
	return found
}
