package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security"
)

// selection is the right or the certificate that a command line names.
type selection struct {
	grant        accessadmin.Grant
	file, serial string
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
}

// request returns the request for the selection. usage is the error for one that is incomplete or
// ambiguous.
func (s *selection) request(usage string) (req accessadmin.Request, err error) {
	onCluster := s.grant.Right == accessadmin.Hold || s.grant.Right == accessadmin.Backup
	objects := 0
	for _, given := range []bool{s.grant.Keyspace != "", s.grant.Outside, onCluster, s.file != "", s.serial != ""} {
		if given {
			objects++
		}
	}
	switch certificate := s.file != "" || s.serial != ""; {
	case objects != 1 || certificate == (s.grant.User != ""):
		return req, command.Usage(errors.New(usage))
	case !utf8.ValidString(s.grant.User): // JSON would change it
		return req, command.Usage(fmt.Errorf("the name %q is not UTF-8 text", s.grant.User))
	case !certificate:
		return accessadmin.Request{Grants: []accessadmin.Grant{s.grant}}, nil
	case s.file != "":
		s.serial, err = serialIn(s.file)
	}
	return accessadmin.Request{Serials: []string{s.serial}}, err
}

// serialIn returns the serial number of the one certificate in a file that is not an authority's.
func serialIn(file string) (string, error) {
	all, err := security.ReadCertificates(file)
	if err != nil {
		return "", command.Usage(err)
	}
	var serials []string
	for _, c := range all {
		if !c.IsCA {
			serials = append(serials, c.SerialNumber.Text(16))
		}
	}
	switch len(serials) {
	case 0:
		return "", command.Usage(fmt.Errorf("%s holds the certificate of an authority: give the holder's cert.pem", command.AsTyped(file)))
	case 1:
		return serials[0], nil
	}
	return "", command.Usage(fmt.Errorf("%s holds %d certificates: choose one with --serial", command.AsTyped(file), len(serials)))
}

func (g *commands) grant() *cobra.Command {
	const usage = "give a user and read or write with --keyspace or --outside, or a user and hold or backup, " +
		"or only --certificate or --serial"
	var s selection
	c := &cobra.Command{
		Use:   "grant [USER PERMISSION]",
		Short: "Grant a permission, or admit a revoked certificate again",
		Long: `Give a user the permission read, write, hold or backup.

The permissions read and write need --keyspace or --outside, and replace the user's permission on
those keys. The permission hold allows GC barriers and service safe points.

The permission backup allows flotilla backup create, follow and release. Its user can read all keys
and grants, also those of later keyspaces, but cannot write or restore.

With --certificate or --serial and no arguments, undo the revocation of a certificate.`,
		Args: cobra.MaximumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				return command.Usage(errors.New(usage))
			} else if len(args) == 2 {
				s.grant.User, s.grant.Right = args[0], args[1]
			}
			req, err := s.request(usage)
			if err != nil {
				return err
			}
			if s.serial != "" {
				return g.change((*accessadmin.Client).Grant, req, "certificate %s is admitted again", s.serial)
			}
			if s.grant.Right == accessadmin.Backup {
				return g.change(g.grantTyped, req, "user %s may back up the cluster", s.grant.User)
			}
			return g.change(g.grantTyped, req, "user %s may %s %s", s.grant.User, s.grant.Right, object(s.grant))
		},
	}
	s.addFlags(c)
	return c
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
	const usage = "give a user with one of --keyspace, --outside, --hold and --backup, or only --certificate or --serial"
	var s selection
	var hold, backup, force bool
	c := &cobra.Command{
		Use:   "revoke [USER]",
		Short: "Take a permission from a user, or revoke a certificate",
		Long: `Take a user's permission on a keyspace or on the keys outside all keyspaces, or its permission hold
or backup.

With --certificate or --serial and no user, revoke one certificate. Every port then rejects it,
even while permissions are off. flotilla access show lists the serial numbers of recent clients.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				s.grant.User = args[0]
			}
			switch {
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
			if s.serial != "" {
				req.Force = force
				revoke := (*accessadmin.Client).Revoke
				if s.file == "" {
					revoke = g.revokeTyped
				}
				return g.change(revoke, req, "certificate %s is revoked", s.serial)
			}
			if backup {
				return g.change((*accessadmin.Client).Revoke, req, "user %s may no longer back up the cluster", s.grant.User)
			}
			return g.change((*accessadmin.Client).Revoke, req, "user %s has no right on %s any more", s.grant.User, object(s.grant))
		},
	}
	s.addFlags(c)
	c.Flags().BoolVar(&hold, "hold", false, "select the permission hold")
	c.Flags().BoolVar(&backup, "backup", false, "select the permission backup")
	c.Flags().BoolVar(&force, "force", false, "revoke the certificate even if that cuts off stores or schedulers")
	return c
}

// revokeTyped revokes a serial number, and warns if it may be mistyped. That cannot be an error,
// because the cluster does not know which certificates exist.
func (g *commands) revokeTyped(c *accessadmin.Client, ctx context.Context, req accessadmin.Request) (*accessadmin.Access, json.RawMessage, error) {
	a, raw, err := c.Revoke(ctx, req)
	if err != nil {
		return nil, nil, err
	}

	// The scheduler has validated the number, which may be in a notation of openssl.
	digits := strings.NewReplacer("serial=", "", "0x", "", ":", "").Replace(strings.ToLower(strings.TrimSpace(req.Serials[0])))
	if !slices.ContainsFunc(a.Seen, func(seen accessadmin.SeenCertificate) bool { return seen.Serial == strings.TrimLeft(digits, "0") }) {
		g.con.Notef("no recent client of the schedulers has this serial number; if it is mistyped, the certificate that you mean still works")
	}
	return a, raw, nil
}

type changeMethod func(*accessadmin.Client, context.Context, accessadmin.Request) (*accessadmin.Access, json.RawMessage, error)

// change sends a request, and prints a line about its success.
func (g *commands) change(do changeMethod, req accessadmin.Request, format string, args ...any) error {
	err := g.run(func(c *accessadmin.Client, ctx context.Context) (*accessadmin.Access, json.RawMessage, error) {
		return do(c, ctx, req)
	}, func(a *accessadmin.Access) {
		g.con.Printf(format+"\n", args...)
		if !a.Enabled && len(req.Grants) > 0 {
			g.con.Notef("rights are off, so this takes effect only after flotilla access enable")
		}
	})
	if refused := new(admin.Error); errors.As(err, &refused) && refused.StatusCode == http.StatusBadRequest {
		return command.Usage(errors.New(refused.Message))
	}
	if command.ExitCode(err) == command.ExitNotFound {
		return command.Advise(err, "flotilla access show, or flotilla keyspace list")
	}
	return err
}
