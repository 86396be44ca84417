package setup

import (
	"context"
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// checkTokens fails before anything is changed. It does not turn tokens on, because that opens the
// gateways of all applications to clients without a certificate.
func (a *appAdd) checkTokens(ctx context.Context, api *accessadmin.Client) error {
	if !a.token {
		return nil
	}
	access, _, err := api.Show(ctx)
	if err != nil {
		return err
	}
	return access.CheckTokens()
}

// addToken is the last change, so that no failure can lose the secret of a valid token.
func (a *appAdd) addToken(ctx context.Context, api *accessadmin.Client) error {
	if !a.token {
		return nil
	}

	r := &a.result
	created, access, err := api.AddToken(ctx, accessadmin.TokenOptions{User: r.User, Keyspace: r.Keyspace})
	if err != nil {
		return fmt.Errorf("the application exists, but has no token; flotilla access token add %s --keyspace %s creates one: %w",
			r.User, r.Keyspace, err)
	}
	r.Token, r.TokenSerial = created.Secret, created.Serial
	a.noteUnconfirmed(access, "token")
	return nil
}

func (a *appAdd) printToken() {
	r := a.result
	a.con.Printf(". Its token cannot be shown again:\n  %s\n", r.Token)

	authority := a.dir.argument(r.User) + "/ca.pem"
	if a.etcd {
		a.con.Printf(`Give the application its name, the token as its password, and %[1]s. Try it, with the token in TOKEN:
  etcdctl --endpoints %[2]s \
    --cacert %[1]s --user "%[3]s:$TOKEN" get greeting
`, authority, strings.Join(r.EtcdEndpoints, ","), r.User)
		return
	}
	a.con.Printf(`Give the application the token and %[1]s. Try it, with the token in TOKEN:
  curl -sS --cacert %[1]s -H "Authorization: Bearer $TOKEN" %[2]s/v1/scan
`, authority, a.dir.clientSettings("").Gateways[0])
}
