package access

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// certificateIn returns the one certificate in a file that is not an authority's.
func certificateIn(file string) (*x509.Certificate, error) {
	all, err := security.ReadCertificates(file)
	if err != nil {
		return nil, command.Usage(err)
	}

	all = slices.DeleteFunc(all, func(c *x509.Certificate) bool { return c.IsCA })
	switch len(all) {
	case 0:
		return nil, command.Usage(fmt.Errorf("%s holds the certificate of an authority: give the holder's cert.pem", command.AsTyped(file)))
	case 1:
		return all[0], nil
	}
	return nil, command.Usage(fmt.Errorf("%s holds %d certificates: choose one with --serial", command.AsTyped(file), len(all)))
}

// revokeCertificate revokes a serial number, and names the holder's other certificates. holder is
// empty for a typed number. An unknown one cannot be an error, because the cluster does not know
// which certificates exist.
func (g *commands) revokeCertificate(req accessadmin.Request, holder string) error {
	a, err := g.changeAndShow((*accessadmin.Client).Revoke, req, "certificate %s is revoked", req.Serials[0])
	if err != nil {
		return err
	}

	g.noteHolder(a, req.Serials[0], holder)
	return command.CheckRevocation(a.Unconfirmed)
}

// noteHolder says what still works after the revocation of a serial number.
func (g *commands) noteHolder(a *accessadmin.Access, serial, holder string) {
	known := a.Certificates
	if holder == "" {
		// The scheduler has validated the number, which may be in a notation of openssl.
		digits := strings.NewReplacer("serial=", "", "0x", "", ":", "").Replace(strings.ToLower(strings.TrimSpace(serial)))
		i := slices.IndexFunc(known, func(c accessadmin.Certificate) bool { return c.Serial == strings.TrimLeft(digits, "0") })
		if slices.ContainsFunc(a.Tokens, func(t accessadmin.Token) bool { return t.Serial == digits }) {
			g.con.Notef("this serial number is a token's; flotilla access token revoke deletes it for good")
			return
		}
		if i < 0 {
			g.con.Notef("no recent client of the schedulers has this serial number; if it is mistyped, the certificate that you mean still works")
			return
		}
		holder = known[i].User
	}
	if authority.Role(holder).Serves() {
		return
	}

	var others []string
	for _, c := range known {
		if c.User == holder && !c.Revoked {
			others = append(others, c.Serial)
		}
	}
	g.note(fmt.Sprintf("user %s has recently used other certificates, which are not revoked", command.AsTyped(holder)), others)
	g.con.Notef("to revoke all certificates of this user, also those from before a renewal: flotilla access revoke --user %s",
		command.ShellQuote(holder))
}

// revokeUser revokes the one user of a request. except is the file of a certificate to spare, or "".
func (g *commands) revokeUser(req accessadmin.Request, except string, yes bool) (err error) {
	user, spared := req.Users[0].User, ""
	if except != "" {
		if req.Users[0], err = allExcept(user, except); err != nil {
			return err
		}
		spared = ", except " + req.Users[0].ExceptSerial
	}

	name := command.AsTyped(user)
	warning := fmt.Sprintf("every program that uses a certificate or a token of user %s will be locked out%s", name, spared)
	if err := g.WarnAndConfirm(g.con, yes, warning, "Revoke the user?"); err != nil {
		return err
	}
	a, err := g.changeAndShow((*accessadmin.Client).Revoke, req, "all certificates of user %s are revoked%s", name, spared)
	if err != nil {
		return err
	}

	if a.TokensEnabled {
		g.con.Notef("all tokens of %s are revoked too", name)
	}
	switch {
	case except != "":
	case slices.ContainsFunc(a.Grants, func(grant accessadmin.Grant) bool { return grant.User == user }):
		g.con.Notef("the grants of %s stay, and apply to the next folder of that name; flotilla access show lists them", name)
	case !slices.ContainsFunc(a.Certificates, func(c accessadmin.Certificate) bool { return c.User == user }):
		g.con.Notef("no user named %s has a grant or has connected recently; if the name is mistyped, the user that you mean still has access", name)
	}

	return command.CheckRevocation(a.Unconfirmed)
}

func (g *commands) admitUser(req accessadmin.Request, user string, yes bool) error {
	name := command.AsTyped(user)
	const warning = "this undoes every revocation of the name, also for stolen keys and earlier holders; " +
		"a new folder from flotilla cert add needs no such step"
	if err := g.WarnAndConfirm(g.con, yes, warning, "Admit all certificates of user "+name+"?"); err != nil {
		return err
	}
	return g.change((*accessadmin.Client).Grant, req, "the certificates of user %s are admitted again", name)
}

func allExcept(user, file string) (accessadmin.RevokedUser, error) {
	c, err := certificateIn(file)
	if err != nil {
		return accessadmin.RevokedUser{}, err
	}

	r, err := accessadmin.AllExcept(c)
	if err == nil && r.User != user {
		err = command.Usage(fmt.Errorf("%s belongs to user %q, not to %q", command.AsTyped(file), r.User, user))
	}
	return r, err
}
