package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// seconds is a flag that takes a duration such as 90d.
type seconds int64

func (*seconds) Type() string { return "duration" }

func (s *seconds) String() string {
	if *s == 0 {
		return "0"
	}
	return (time.Duration(*s) * time.Second).String()
}

func (s *seconds) Set(text string) error {
	d, err := quantity.ParseDuration(text)
	if err != nil {
		return err
	}
	if d < 0 || d%time.Second != 0 {
		return errors.New("give whole seconds that are not negative, as in 30s, 12h or 90d")
	}
	*s = seconds(d / time.Second)
	return nil
}

// serialOf returns the serial number of the token that an argument names. That may be a whole secret,
// which someone who has found one is likely to paste, or a user who has one token. Only the serial
// number is sent and printed.
func (g *commands) serialOf(arg string, yes bool) (string, error) {
	if serial, isSecret := keyspace.SerialOfSecret(strings.TrimSpace(arg)); isSecret {
		return serial, nil
	}

	a, _, err := g.send((*accessadmin.Client).Show)
	if err != nil {
		return "", err
	}
	var serials []string
	for _, t := range a.Tokens {
		if strings.EqualFold(t.Serial, arg) {
			return t.Serial, nil
		}
		if t.User == arg && t.State != "expired" {
			serials = append(serials, t.Serial)
		}
	}

	switch len(serials) {
	case 0:
		return arg, nil // the scheduler says what is wrong with it
	case 1: // unlike a serial number, a name can exist in several clusters
		warning := fmt.Sprintf("token %s of user %s will stop working", serials[0], command.AsTyped(arg))
		return serials[0], g.WarnAndConfirm(g.con, yes, warning, "End that token?")
	}
	return "", command.NotMet(fmt.Sprintf("user %s has the tokens %s: name one of them", command.AsTyped(arg), strings.Join(serials, ", ")))
}

func (g *commands) addToken() *cobra.Command {
	var o accessadmin.TokenOptions
	var file string
	c := &cobra.Command{
		Use:   "add USER",
		Short: "Create a token for a user",
		Long: `Create a token for a user, and print its secret. The cluster keeps only a hash, so the secret
cannot be shown again. Nothing else goes to standard output.

A token is never an administrator, whatever its user is called. For a new application, use
flotilla app add NAME --token.`,
		Example: `  flotilla access token add shop --keyspace shop --secret-file shop.token
  flotilla access token add prometheus --expires-in 90d`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if keyspace.HasSecret(args[0]) {
				return command.Usage(keyspace.ErrSecretAsName)
			}
			o.User = args[0]
			return g.createToken(o, file)
		},
	}
	addSecretFileFlag(c, &file)
	c.Flags().Var((*command.KeyspaceName)(&o.Keyspace), "keyspace", "`name` of the keyspace for requests that name none")
	c.Flags().Var((*seconds)(&o.LifeSeconds), "expires-in", "let the token expire after this time, such as 90d")
	return c
}

func (g *commands) rotateToken() *cobra.Command {
	o := accessadmin.TokenOptions{GraceSeconds: 24 * 60 * 60}
	var file string
	var yes bool
	c := &cobra.Command{
		Use:   "rotate TOKEN",
		Short: "Replace a token by a new one",
		Long: `Create a token with the user, the keyspace and the length of life of an existing one, and print its
secret. The old token expires after the grace period, in which you give its programs the new one.

TOKEN is a serial number, a secret, or the name of a user who has one token.`,
		Example: `  flotilla access token rotate shop --secret-file shop.token
  flotilla access token rotate 9f2c41d07be35a68 --grace 0`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) (err error) {
			if o.Replaces, err = g.serialOf(args[0], yes); err != nil {
				return err
			}
			return g.createToken(o, file)
		},
	}
	addSecretFileFlag(c, &file)
	c.Flags().Var((*seconds)(&o.GraceSeconds), "grace", "how long the old token stays valid; 0 revokes it at once")
	c.Flags().Var((*seconds)(&o.LifeSeconds), "expires-in", "let the new token expire after this time, such as 90d")
	return command.AddYes(c, &yes)
}

// createToken prints the secret, or writes it to a file if one is named.
func (g *commands) createToken(o accessadmin.TokenOptions, file string) error {
	if err := checkWritable(file); err != nil {
		return err
	}
	if err := g.checkReplaceable(file, o); err != nil {
		return err
	}

	var created *accessadmin.NewToken
	a, _, err := g.send(func(c *accessadmin.Client, ctx context.Context) (a *accessadmin.Access, _ json.RawMessage, err error) {
		created, a, err = c.AddToken(ctx, o)
		return a, nil, err
	})
	if refused := new(admin.Error); errors.As(err, &refused) && refused.StatusCode == http.StatusBadRequest {
		return command.Usage(errors.New(refused.Message))
	} else if err != nil {
		return err
	}

	if err := g.deliver(*created, file); err != nil {
		return err
	}
	user := command.AsTyped(created.User)
	g.con.Notef("user %s has the new token %s; keep its secret, which cannot be shown again", user, created.Serial)

	if i := slices.IndexFunc(a.Tokens, func(t accessadmin.Token) bool { return t.Serial == o.Replaces }); i >= 0 {
		g.con.Notef("token %s expires at %s", o.Replaces, timeOrDash(a.Tokens[i].Expires))
	}
	if !slices.ContainsFunc(a.Grants, func(grant accessadmin.Grant) bool { return grant.User == created.User }) {
		g.con.Notef("user %s has no grant, so the token can read the gateways' metrics, but no keys: see flotilla access grant", user)
	}
	g.note("these processes have not confirmed the token, and may still reject it", a.Unconfirmed)

	if o.Replaces != "" && o.GraceSeconds == 0 {
		return command.CheckRevocation(a.Unconfirmed)
	}
	return nil
}

func (g *commands) revokeToken() *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "revoke TOKEN",
		Short: "Revoke a token",
		Long: `Revoke a token, and end the streams that were opened with it. That cannot be undone. The command
exits with 4 if a store or a scheduler has not confirmed the revocation.

TOKEN is a serial number, a secret, or the name of a user who has one token. flotilla access revoke
--user revokes all tokens and certificates of a user.`,
		Example: "  flotilla access token revoke 9f2c41d07be35a68",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			serial, err := g.serialOf(args[0], yes)
			if err != nil {
				return err
			}
			revoke := func(c *accessadmin.Client, ctx context.Context, _ accessadmin.Request) (*accessadmin.Access, json.RawMessage, error) {
				return c.RevokeToken(ctx, serial)
			}
			return g.withdraw(revoke, accessadmin.Request{}, "token %s is revoked", serial)
		},
	}
	return command.AddYes(c, &yes)
}
