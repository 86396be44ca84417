package gateway

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// requester returns a function that sends one request, and returns its status.
func requester(t *testing.T, who connector, method, url string) func() int {
	web := who.HTTP()
	return func() int {
		req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
		require.NoError(t, err)
		resp, err := web.Do(req)
		require.NoError(t, err)
		_, _ = io.Copy(io.Discard, resp.Body) // the status says enough
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
}

// awaitUserFindings keeps sending requests until the findings about users are exactly the wanted ones.
func (c *securedCluster) awaitUserFindings(t *testing.T, healthy bool, want []string, requests ...func() int) {
	api := c.As("admin").Admin()
	wait.NoError(t, fmt.Sprint("the findings are ", want), func() error {
		for _, send := range requests {
			send()
		}
		list, _, err := api.Findings(c.ctx)
		if err != nil {
			return err
		}

		var got []string
		for _, f := range list.Findings {
			if f.Subject.Kind == admin.SubjectUser {
				got = append(got, f.Code+" "+f.Subject.ID)
			}
		}
		if !slices.Equal(got, want) || list.Healthy != healthy {
			return fmt.Errorf("they are %v, and the cluster is %s", got, list.Summary)
		}
		return nil
	})
}

func TestARevocationLocksAnApplicationOutUntilItHasAnotherCredential(t *testing.T) {
	withEachCredential(t, func(t *testing.T, c *securedCluster) {
		scan := "https://" + c.gateway + "/v1/scan?keyspace=orders"
		old := requester(t, c.holder(t, "shop"), http.MethodGet, scan)
		require.Equal(t, http.StatusOK, old())

		// The auditor may only read. A stranger knows the serial number of zoe's token, but not its secret.
		others := []func() int{
			requester(t, c.holder(t, "auditor"), http.MethodGet, scan),
			requester(t, c.holder(t, "auditor"), http.MethodPut, "https://"+c.gateway+"/v1/kv/k?keyspace=orders"),
		}
		if c.hasTokens() {
			secret, serial, _ := keyspace.NewSecret(rand.Read)
			guess := strings.Replace(secret, serial, c.tokens["zoe"].Serial, 1)
			others = append(others, requester(t, c.bearer(t, guess), http.MethodGet, scan), requester(t, c.bearer(t, ""), http.MethodGet, scan))
		}

		c.revoke(t, "shop")
		c.awaitUserFindings(t, false, []string{"application-locked-out shop", "application-rejected auditor"}, append(others, old)...)

		// The old credential is now a thief's.
		c.addClient(t, "shop-2", "shop")
		current := requester(t, c.holder(t, "shop-2"), http.MethodGet, scan)
		c.awaitUserFindings(t, true, []string{"application-rejected auditor", "revoked-credential-used shop"}, append(others, old, current)...)

		usage, _, err := c.As("admin").Admin().Usage(c.ctx)
		require.NoError(t, err)
		require.Len(t, usage.Users, 2, "strangers are not counted")
		auditor, shop := usage.Users[0], usage.Users[1]
		require.Equal(t, "no-permission", auditor.RejectedBecause)
		require.Equal(t, "revoked", shop.RejectedBecause)
		require.Positive(t, shop.PerSecond.Rejected)
		require.Greater(t, shop.LastHour.Requests, shop.LastHour.Rejected)
		require.Equal(t, auditor.LastHour.Rejected+shop.LastHour.Rejected, usage.Total.LastHour.Rejected)

		own, _, err := c.As("auditor").Admin().Usage(c.ctx)
		require.NoError(t, err)
		require.Len(t, own.Users, 1)
		require.Equal(t, own.Users[0].RequestFigures, own.Total)
	})
}

func TestARevokedClientOfTheSchedulerIsLockedOut(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	conn := c.As("shop").Dial(c.Endpoints()[0])
	call := func() int {
		_, _ = pdpb.NewPDClient(conn).GetMembers(c.ctx, new(pdpb.GetMembersRequest)) // the finding shows the result
		return 0
	}

	c.revoke(t, "shop")
	c.awaitUserFindings(t, false, []string{"application-locked-out shop"}, call)
}

func TestARotatedTokenThatScrapesIsAFinding(t *testing.T) {
	t.Parallel()
	c := startTokenCluster(t)
	metrics := "https://" + c.gateway + "/metrics"
	old := c.addToken(t, "old", accessadmin.TokenOptions{User: "monitor"})
	c.addToken(t, "new", accessadmin.TokenOptions{Replaces: old.Serial, GraceSeconds: 3600})

	c.awaitUserFindings(t, true, []string{"token-expiring monitor"}, requester(t, c.holder(t, "old"), http.MethodGet, metrics))
	c.awaitUserFindings(t, true, nil, requester(t, c.holder(t, "new"), http.MethodGet, metrics))
}

func TestAnEtcdClientWithAnExpiredTokenIsLockedOut(t *testing.T) {
	t.Parallel()
	c := startTokenCluster(t)
	createEtcdKeyspace(t, c.As("admin"), "k8s")
	g := c.startEtcdGateway(t, "gateway", "k8s")
	c.addToken(t, "brief", accessadmin.TokenOptions{User: "shop", LifeSeconds: 1})

	read := requester(t, c.holder(t, "brief"), http.MethodPost, "https://"+g.EtcdAddr("k8s")+"/v3/kv/range")
	wait.NoError(t, "the token has expired", func() error {
		if code := read(); code != http.StatusUnauthorized {
			return fmt.Errorf("status %d", code)
		}
		return nil
	})
	c.awaitUserFindings(t, false, []string{"application-locked-out shop"}, read)

	g.Shutdown(c.ctx)
	list, _, err := c.As("admin").Admin().Gateways(c.ctx)
	require.NoError(t, err)
	at := slices.IndexFunc(list.Gateways, func(listed admin.Gateway) bool { return listed.Address == g.Addr() })
	require.Equal(t, admin.GatewayStopped, list.Gateways[at].State)
}

func TestAnInterruptedUndoIsShownAsOne(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	createEtcdKeyspace(t, c.As("admin"), "k8s")
	c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: "write", Keyspace: "k8s"}}})

	kv := c.As("admin").KV(client.Options{Keyspace: "k8s"})
	tx, err := kv.Begin(c.ctx)
	require.NoError(t, err)
	snapshot, err := etcdstore.ReadSnapshot(c.ctx, func(ctx context.Context, from, to []byte) iter.Seq2[client.Entry, error] {
		return tx.Entries(ctx, client.Scan{From: from, To: to})
	})
	require.NoError(t, err)
	require.NoError(t, (&etcdstore.Undo{Client: kv, ID: 1, Earlier: snapshot, Previewed: snapshot}).Suspend(c.ctx))
	c.startEtcdGateway(t, "gateway", "k8s")

	api := c.As("admin").Admin()
	wait.NoError(t, "a finding advises the undo", func() error {
		list, _, err := api.Findings(c.ctx)
		advisesUndo := func(f admin.Finding) bool { return strings.HasPrefix(f.Command, "flotilla undo --keyspace k8s") }
		if err == nil && !slices.ContainsFunc(list.Findings, advisesUndo) {
			err = fmt.Errorf("the findings are %v", list.Findings)
		}
		return err
	})

	k, _, err := c.keyspaces.Show(c.ctx, "k8s")
	require.NoError(t, err)
	require.True(t, k.OutOfService)

	apps, _, err := api.Apps(c.ctx)
	require.NoError(t, err)
	for _, app := range apps.Apps {
		require.Equal(t, app.Keyspace == "k8s", app.OutOfService, app.Keyspace)
	}
}
