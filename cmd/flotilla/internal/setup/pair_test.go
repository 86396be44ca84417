package setup

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/security/authority"
)

// twoSites writes east, with both jobs and the application shop, and west.
func twoSites(t *testing.T) cluster {
	t.Helper()
	t.Chdir(t.TempDir())
	mustInit(t, "east", "--hosts", "a,b,c", "--backup", "/mnt/east", "--standby", "/mnt/west")
	mustInit(t, "west", "--hosts", "x,y,z")

	east, err := readCluster("east")
	require.NoError(t, err)
	require.NoError(t, east.addClient("shop", "shop"))
	return east
}

// requireShared checks that exactly the folders of the applications know west.
func requireShared(t *testing.T, applications ...string) {
	t.Helper()
	files := allFiles(t)
	names, err := authority.Dir("east").Names()
	require.NoError(t, err)

	var trusting, addressing []string
	for _, name := range names {
		if files["east/"+name+"/ca.pem"] == files["east/admin/ca.pem"]+files["west/admin/ca.pem"] {
			trusting = append(trusting, name)
		} else {
			require.Equal(t, files["east/admin/ca.pem"], files["east/"+name+"/ca.pem"], name)
		}
		if files["east/"+name+"/other-site.toml"] != "" {
			addressing = append(addressing, name)
		}
	}
	require.Equal(t, applications, trusting)
	require.Equal(t, applications, addressing)
}

func otherGateways(t *testing.T, folder string) string {
	t.Helper()
	site, err := clientdir.ReadOtherSite(folder)
	require.NoError(t, err)
	return strings.Join(site.Gateways, " ")
}

func TestOnlyApplicationsLearnOfTheOtherSite(t *testing.T) {
	east := twoSites(t)
	output := mustInit(t, "east", "--pair", "west")
	require.Contains(t, output, "for host in a b c; do")
	require.Contains(t, output, "systemctl start flotilla-restart")
	require.Contains(t, output, "hand them out again: shop.")
	requireShared(t, "shop")
	require.Equal(t, "Updated the existing cluster.\n", mustInit(t, "east", "--pair", "west/admin"))

	d := east.authority()
	require.NoError(t, east.addClient("kube", "kube"))
	require.NoError(t, east.writeSettings("kube", east.etcdSettings("kube", 8380)))
	require.NoError(t, east.addUser("alice", authority.Admin, ""))
	require.NoError(t, d.Reissue("shop", certificateLife))
	requireShared(t, "kube", "shop")
	require.Equal(t, "https://x:8380 https://y:8380 https://z:8380", otherGateways(t, "east/kube"))

	names, err := d.Names()
	require.NoError(t, err)
	for _, step := range []func() error{d.Rotate, func() error { return d.Renew(names, certificateLife) }, d.Retire} {
		require.NoError(t, step())
		requireShared(t, "kube", "shop")
	}

	require.NotContains(t, mustInit(t, "east", "--hosts", "d"), "restart")
	files := allFiles(t)
	for _, file := range []string{"a/scheduler", "b/store", "c/gateway", "d/store", "d/gateway"} {
		require.Contains(t, files["east/"+file[:1]+"/server.toml"], "["+file[2:]+".security]\npair-ca-path = \"/etc/flotilla/pair-ca.pem\"\n", file)
		require.Equal(t, files["west/admin/ca.pem"], files["east/"+file[:1]+"/pair-ca.pem"], file)
	}
}

func TestPairingAgainTakesOverTheOtherSitesChanges(t *testing.T) {
	twoSites(t)
	mustInit(t, "east", "--pair", "west", "--dns-name", "kv.example.com")
	mustInit(t, "west", "--hosts", "w", "--replace", "x", "--dns-name", "kv.example.com")
	require.NoError(t, authority.Dir("west").Rotate())

	output := mustInit(t, "east", "--pair", "west")
	require.Contains(t, output, "the servers need no restart")
	requireShared(t, "shop")
	require.Equal(t, "https://y:8379 https://z:8379 https://w:8379", otherGateways(t, "east/shop"))
}

func TestUnpairingLeavesTheFilesAsTheyWere(t *testing.T) {
	twoSites(t)
	before := allFiles(t)
	mustInit(t, "east", "--pair", "west")
	require.Contains(t, mustInit(t, "east", "--unpair"), "systemctl start flotilla-restart")
	require.Equal(t, before, allFiles(t))
}

func TestAWrongPairChangesNothing(t *testing.T) {
	twoSites(t)
	mustInit(t, "twin", "--hosts", "a,b,c")
	require.NoError(t, os.Mkdir("empty", 0o700))
	before := allFiles(t)

	for args, wanted := range map[string]string{
		"east --pair east":                 "has the CA of east itself",
		"east --pair twin":                 "need different addresses",
		"east --pair empty":                "give the other site's directory",
		"west --pair east/shop":            "is the folder of an application",
		"east --pair west --unpair":        "either --pair or --unpair",
		"east --pair=":                     "--pair is empty",
		"north --hosts p,q,r --unpair":     "an existing cluster",
		"north --hosts p,q,r --pair north": "cannot be used",
	} {
		output, exitCode := runInit(strings.Fields(args)...)
		require.NotZero(t, exitCode, args)
		require.Contains(t, output, wanted, args)
	}
	require.Equal(t, before, allFiles(t))
}
