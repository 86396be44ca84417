package security_test

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/security/guard"
)

// newSite returns a directory with a certificate for each role, for both jobs, and for the application shop.
func newSite(t *testing.T) authority.Dir {
	t.Helper()
	d := authority.Dir(filepath.Join(t.TempDir(), "certs"))
	require.NoError(t, d.Init(nil, time.Hour))
	for name, role := range map[string]authority.Role{"shop": authority.Client, "backup": authority.Client, "standby": authority.Admin} {
		require.NoError(t, d.Add(name, role, nil, time.Hour))
	}
	return d
}

// reaches reports whether a client completes a request to the listener that secure returns.
func reaches(t *testing.T, client security.TLS, secure func(net.Listener) (net.Listener, error)) bool {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	l, err = secure(l)
	require.NoError(t, err)
	server := &http.Server{Handler: http.NotFoundHandler()}
	go server.Serve(l)
	defer server.Close()

	web, err := client.HTTPClient(nil)
	require.NoError(t, err)
	resp, err := web.Get("https://" + l.Addr().String())
	if err == nil {
		require.NoError(t, resp.Body.Close())
	}
	return err == nil
}

func TestOnlyTheApplicationsOfTheOtherSiteConnect(t *testing.T) {
	east, west := newSite(t), newSite(t)
	server := east.Config("scheduler")
	server.PairCAPath = west.Config("admin").CAPath
	require.NoError(t, server.Validate())
	rpc := serve(t, &server, guard.Client, nil)

	open := func(l net.Listener) (net.Listener, error) { return server.Internal().OpenListener(l, nil, nil) }
	withTokens := func(l net.Listener) (net.Listener, error) {
		return server.Internal().OpenListener(l, nil, func() bool { return true })
	}
	statusPort := func(l net.Listener) (net.Listener, error) { return server.Internal().Listener(l, nil) }
	peerPort := func(l net.Listener) (net.Listener, error) {
		port, err := server.Internal().PeerPort(nil)
		return port.Listener(l), err
	}

	for _, name := range []string{"shop", "backup", "standby", "admin", "scheduler", "store", "gateway"} {
		theirs, isApplication := west.Config(name), name == "shop"
		theirs.CAPath = server.CAPath
		require.Equal(t, isApplication, call(t, rpc, credentialsOf(t, theirs)) == nil, name)
		require.Equal(t, isApplication, reaches(t, theirs, open), name)
		require.Equal(t, isApplication, reaches(t, theirs, withTokens), name)
		require.False(t, reaches(t, theirs, statusPort), name)
		require.False(t, reaches(t, theirs, peerPort), name)

		require.NoError(t, call(t, rpc, credentialsOf(t, east.Config(name))), name)
		require.True(t, reaches(t, east.Config(name), open), name)
	}
}

func TestAServerNeverDialsTheOtherSite(t *testing.T) {
	east, west := newSite(t), newSite(t)
	ours, theirs := east.Config("store"), west.Config("store")
	ours.PairCAPath, theirs.CAPath = theirs.CAPath, ours.CAPath

	require.ErrorContains(t, call(t, serve(t, &theirs, guard.Anyone, nil), credentialsOf(t, ours)), "is not signed by an authority in our ca-path")
	require.False(t, reaches(t, ours, func(l net.Listener) (net.Listener, error) { return theirs.Internal().Listener(l, nil) }))
}

func TestEmptyListsGiveTheOtherSiteNoRole(t *testing.T) {
	east, west := newSite(t), newSite(t)
	server, shop := authority.Files(filepath.Join(string(east), "store")), west.Config("shop")
	server.PairCAPath, shop.CAPath = shop.CAPath, server.CAPath
	for _, role := range []guard.Access{guard.Peer, guard.Admin} {
		require.Equal(t, codes.PermissionDenied, status.Code(call(t, serve(t, &server, role, nil), credentialsOf(t, shop))), role)
	}

	server.AdminCN = []string{"client"}
	require.ErrorContains(t, server.Validate(), `cert-admin-cn: names "client"`)
	require.ErrorContains(t, (&security.TLS{PairCAPath: "ca.pem"}).Validate(), "pair-ca-path: needs TLS")
}

func TestTheOtherSitesAuthorityIsReplacedWithoutRestart(t *testing.T) {
	east, west, north := newSite(t), newSite(t), newSite(t)
	server := east.Config("store")
	server.PairCAPath = east.PairPath()
	require.ErrorContains(t, server.Validate(), "pair-ca-path: "+east.PairPath())

	trust := func(other authority.Dir, modified time.Time) {
		authorities, err := security.ReadCertificates(other.Config("admin").CAPath)
		require.NoError(t, err)
		require.NoError(t, east.Pair(authorities))
		require.NoError(t, os.Chtimes(east.PairPath(), modified, modified))
	}
	trust(west, time.Unix(1, 0))
	addr := serve(t, &server, guard.Client, nil)
	trust(north, time.Unix(2, 0))

	for site, admitted := range map[authority.Dir]bool{west: false, north: true} {
		shop := site.Config("shop")
		shop.CAPath = server.CAPath
		require.Equal(t, admitted, call(t, addr, credentialsOf(t, shop)) == nil)
	}
}
