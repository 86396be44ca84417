package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// selection is the right, the certificate or the user that a command line names.
type selection struct {
	grant        accessadmin.Grant
	file, serial string
	holder       string // of the certificate in the file
	user         string // with all its certificates
}

// single is a flag that may be given once. If the last value won, a command that names two
// certificates would succeed and leave one of them valid.
type single string

func (s *single) String() string { return string(*s) }
func (*single) Type() string     { return "string" }

func (s *single) Set(value string) error {
	if *s != "" {
		return errors.New("the flag is given twice: run the command once for each value")
	}
	*s = single(value)
	return nil
}

func (s *selection) addFlags(c *cobra.Command) {
	c.Flags().Var((*single)(&s.grant.Keyspace), "keyspace", "name of the keyspace")
	c.Flags().BoolVar(&s.grant.Outside, "outside", false, "select the keys outside all keyspaces")
	c.Flags().Var((*single)(&s.file), "certificate", "PEM file of the certificate")
	c.Flags().Var((*single)(&s.serial), "serial", "serial number of the certificate, in hexadecimal")
	c.Flags().Var((*single)(&s.user), "user", "name of a person or an application, to select all its certificates")
}

// request returns the request for the selection. usage is the error for one that is incomplete or
// ambiguous.
func (s *selection) request(usage string) (req accessadmin.Request, err error) {
	onCluster := s.grant.Right == accessadmin.Hold || s.grant.Right == accessadmin.Backup
	objects := 0
	for _, given := range []bool{s.grant.Keyspace != "", s.grant.Outside, onCluster, s.file != "", s.serial != "", s.user != ""} {
		if given {
			objects++
		}
	}
	switch certificate := s.file != "" || s.serial != "" || s.user != ""; {
	case objects != 1 || certificate == (s.grant.User != ""):
		return req, command.Usage(errors.New(usage))
	case keyspace.HasSecret(s.user + " " + s.serial):
		return req, command.Usage(keyspace.ErrSecretAsName)
	case !utf8.ValidString(s.grant.User + s.user): // JSON would change it
		return req, command.Usage(fmt.Errorf("the name %q is not UTF-8 text", s.grant.User+s.user))
	case s.user != "":
		return accessadmin.Request{Users: []accessadmin.RevokedUser{{User: s.user, Until: time.Now()}}}, nil
	case !certificate:
		return accessadmin.Request{Grants: []accessadmin.Grant{s.grant}}, nil
	case s.file != "":
		c, err := certificateIn(s.file)
		if err != nil {
			return req, err
		}
		s.serial, s.holder = c.SerialNumber.Text(16), certinfo.Of(c).Holder
	}
	return accessadmin.Request{Serials: []string{s.serial}}, nil
}

func (g *commands) grant() *cobra.Command {
	const usage = "give a user and read or write with --keyspace or --outside, or a user and hold or backup, " +
		"or only --user, --certificate or --serial"
	var s selection
	var yes bool
	c := &cobra.Command{
		Use:   "grant [USER PERMISSION]",
		Short: "Grant a permission, or admit a revoked certificate again",
		Long: `Give a user the permission read, write, hold or backup.

The permissions read and write need --keyspace or --outside, and replace the user's permission on
those keys. The permission hold allows GC barriers and service safe points.

The permission backup allows flotilla backup create, follow and release. Its user can read all keys
and grants, also those of later keyspaces, but cannot write or restore.

With --certificate or --serial and no arguments, undo the revocation of a certificate. With --user,
undo that of a user: all certificates that it has ever had work again, until they expire.
Its tokens do not.`,
		Args: cobra.MaximumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				return command.Usage(errors.New(usage))
			} else if len(args) == 2 {
				s.grant.User, s.grant.Right = args[0], args[1]
			}
			if keyspace.HasSecret(s.grant.User) {
				return command.Usage(keyspace.ErrSecretAsName)
			}
			req, err := s.request(usage)
			if err != nil {
				return err
			}
			if s.user != "" {
				return g.admitUser(req, s.user, yes)
			}
			if s.serial != "" {
				return g.change((*accessadmin.Client).Grant, req, "certificate %s is admitted again", s.serial)
			}
			if s.grant.Right == accessadmin.Backup {
				return g.change(g.grantTyped, req, "user %s may back up the cluster", s.grant.User)
			}

			losesWrite, err := g.confirmReadOnly(s.grant, yes)
			if err != nil {
				return err
			}
			change := g.change
			if losesWrite {
				change = g.withdraw
			}
			return change(g.grantTyped, req, "user %s may %s %s", s.grant.User, s.grant.Right, object(s.grant))
		},
	}
	s.addFlags(c)
	return command.AddYes(c, &yes)
}

// confirmReadOnly warns if a grant of read takes the permission write away, and reports that.
func (g *commands) confirmReadOnly(grant accessadmin.Grant, yes bool) (losesWrite bool, _ error) {
	if grant.Right != accessadmin.Read {
		return false, nil
	}
	a, _, err := g.send((*accessadmin.Client).Show)
	if err != nil {
		return false, err
	}

	grant.Right = accessadmin.Write
	warning := fmt.Sprintf("user %s will no longer be able to write %s", command.AsTyped(grant.User), object(grant))
	losesWrite = slices.Contains(a.Grants, grant)
	return losesWrite, g.WarnAndConfirm(g.con, yes || !losesWrite, warning, "Make the user read-only?")
}

// grantTyped grants a permission, and warns if the name may be mistyped. That cannot be an error,
// because a new user gets its grants before it connects.
func (g *commands) grantTyped(c *accessadmin.Client, ctx context.Context, req accessadmin.Request) (*accessadmin.Access, json.RawMessage, error) {
	a, raw, err := c.Grant(ctx, req)
	if err != nil {
		return nil, nil, err
	}

	user := req.Grants[0].User
	if !slices.ContainsFunc(a.Seen, func(seen accessadmin.SeenCertificate) bool { return seen.User == user }) {
		g.con.Notef("no user named %s has connected recently; if the name is mistyped, undo this with flotilla access revoke",
			command.AsTyped(user))
	}
	return a, raw, nil
}

func (g *commands) revoke() *cobra.Command {
	const usage = "give a user with one of --keyspace, --outside, --hold and --backup, or only --user, --certificate or --serial"
	var s selection
	var hold, backup, force, yes bool
	var except string
	c := &cobra.Command{
		Use:   "revoke [USER]",
		Short: "Revoke a permission, a user or a certificate",
		Long: `Take a user's permission on a keyspace or on the keys outside all keyspaces, or its permission hold
or backup.

With --user, revoke all tokens and certificates of a person or an application, and their later
renewals. The grants stay, and apply to a folder that flotilla cert add creates afterwards.

With --certificate or --serial, revoke only one certificate. flotilla access show lists the recent
ones. Every port rejects a revoked certificate, even while permissions are off.

The command exits with 4 if a store or a scheduler has not confirmed the revocation.`,
		Example: `  flotilla access revoke reports --keyspace shop
  flotilla access revoke --user alice
  flotilla access revoke --certificate prod/10.0.0.3/store/cert.pem`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				s.grant.User = args[0]
			}
			switch {
			case c.Flags().Changed("except") && (s.user == "" || except == ""):
				return command.Usage(errors.New("--except needs a file, and --user"))
			case hold && backup:
				return command.Usage(errors.New(usage))
			case hold:
				s.grant.Right = accessadmin.Hold
			case backup:
				s.grant.Right = accessadmin.Backup
			}

			req, err := s.request(usage)
			if err != nil {
				return err
			}
			req.Force = force
			if s.user != "" {
				return g.revokeUser(req, except, yes)
			}
			if s.serial != "" {
				warning := fmt.Sprintf("every program that uses certificate %s will be locked out", command.AsTyped(s.serial))
				if err := g.WarnAndConfirm(g.con, yes, warning, "Revoke the certificate?"); err != nil {
					return err
				}
				return g.revokeCertificate(req, s.holder)
			}

			user := command.AsTyped(keyspace.HideSecrets(s.grant.User))
			warning := fmt.Sprintf("user %s will lose its permission on %s", user, object(s.grant))
			if err := g.WarnAndConfirm(g.con, yes, warning, "Revoke the permission?"); err != nil {
				return err
			}
			if backup {
				return g.withdraw((*accessadmin.Client).Revoke, req, "user %s may no longer back up the cluster", user)
			}
			return g.withdraw((*accessadmin.Client).Revoke, req, "user %s has no right on %s any more", user, object(s.grant))
		},
	}
	s.addFlags(c)
	c.Flags().BoolVar(&hold, "hold", false, "select the permission hold")
	c.Flags().BoolVar(&backup, "backup", false, "select the permission backup")
	c.Flags().BoolVar(&force, "force", false, "revoke even if that cuts off servers or the backup job")
	c.Flags().Var((*single)(&except), "except", "with --user: PEM file of a new certificate that stays valid")
	return command.AddYes(c, &yes)
}

type changeMethod func(*accessadmin.Client, context.Context, accessadmin.Request) (*accessadmin.Access, json.RawMessage, error)

// change sends a request, and prints a line about its success.
func (g *commands) change(do changeMethod, req accessadmin.Request, format string, args ...any) error {
	_, err := g.changeAndShow(do, req, format, args...)
	return err
}

// withdraw is like change for a request that takes access away, which every process must confirm.
func (g *commands) withdraw(do changeMethod, req accessadmin.Request, format string, args ...any) error {
	a, err := g.changeAndShow(do, req, format, args...)
	if err != nil {
		return err
	}
	return command.CheckRevocation(a.Unconfirmed)
}

// changeAndShow is like change, and also returns the rights afterwards.
func (g *commands) changeAndShow(do changeMethod, req accessadmin.Request, format string, args ...any) (*accessadmin.Access, error) {
	var after *accessadmin.Access
	err := g.run(func(c *accessadmin.Client, ctx context.Context) (*accessadmin.Access, json.RawMessage, error) {
		a, raw, err := do(c, ctx, req)
		after = a
		return a, raw, err
	}, func(a *accessadmin.Access) {
		g.con.Printf(format+"\n", args...)
		if !a.Enabled && len(req.Grants) > 0 {
			g.con.Notef("rights are off, so this takes effect only after flotilla access enable")
		}
	})
	if refused := new(admin.Error); errors.As(err, &refused) && refused.StatusCode == http.StatusBadRequest {
		return nil, command.Usage(errors.New(refused.Message))
	}
	if command.ExitCode(err) == command.ExitNotFound {
		return nil, command.Advise(err, "flotilla access show, or flotilla keyspace list")
	}
	return after, err
}
