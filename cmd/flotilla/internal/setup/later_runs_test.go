package setup

import (
	"encoding/binary"
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/security/authority"
)

func edit(t *testing.T, path, old, replacement string) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(text), old)
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), old, replacement, 1)), 0o644))
}

func saveOnWindows(t *testing.T, path string) {
	t.Helper()
	text := "\ufeff" + strings.ReplaceAll(allFiles(t)[path], "\n", "\r\n")
	file, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, file, 0o644))
}

func valuesIn(t *testing.T, path string) map[string]string {
	t.Helper()
	all, err := readValues(path)
	require.NoError(t, err)

	texts := make(map[string]string)
	for k, value := range all {
		texts[k.String()] = fmt.Sprint(value)
	}
	return texts
}

func TestNewHostInheritsSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--separate-roles", "--hosts", "a,b,c", "--zones", "x,y,z")
	for _, h := range []string{"a", "b", "c"} {
		edit(t, "prod/"+h+"/scheduler.toml", "\nname =", "\nlease = 9\ngc.life-time = '7d'\nname =")
		edit(t, "prod/"+h+"/store.toml", "/var/lib/flotilla/store", "/disk/store")
		edit(t, "prod/"+h+"/store.toml", "{ zone", "{ 'k8s.io/host' = '"+h+"', zone")

		require.NoError(t, os.RemoveAll("prod/"+h+"/gateway"))
		names := []string{h, h + ".example.com", "kv.example.com"}
		require.NoError(t, authority.Dir("prod").Add(h+"/gateway", authority.Gateway, names, certificateLife))
	}
	edit(t, "prod/a/store.toml", "[storage]", "[storage]\nmemory-limit = '700MiB'\nreserve-space = '9GiB'")
	edit(t, "prod/b/store.toml", "[storage]", "[storage]\nmemory-limit = '700MiB'")
	saveOnWindows(t, "prod/b/store.toml")

	output := mustInit(t, "prod", "--hosts", "d", "--replace", "c")
	require.Subset(t, valuesIn(t, "prod/d/scheduler.toml"), map[string]string{"name": "d", "lease": "9", "gc.life-time": "7d"})

	store := valuesIn(t, "prod/d/store.toml")
	require.Subset(t, store, map[string]string{
		"storage.memory-limit": "700MiB", "storage.data-dir": "/disk/store",
		"server.labels.zone": "z", `server.labels."k8s.io/host"`: "d", "server.advertise-addr": "d:20160",
	})
	require.NotContains(t, store, "storage.reserve-space")
	require.Contains(t, output, "before you copy the new folders: storage.reserve-space in store.toml\n")

	certificate, err := authority.Dir("prod").Certificate("d/gateway")
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"d", "kv.example.com", "localhost", "127.0.0.1", "::1"}, certinfo.Hosts(certificate))
}

func TestFoldersFollowTheHosts(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--separate-roles", "--hosts", "a,b,c,kept", "--backup", "/mnt/backups")
	for name, gateways := range map[string][]string{"kube": {"https://a:8381"}, "proxied": {"https://proxy:443"}} {
		require.NoError(t, authority.Dir("prod").Add(name, authority.Client, nil, certificateLife))
		require.NoError(t, clientdir.Write("prod/"+name, clientdir.Settings{Schedulers: []string{"A:2379"}, Gateways: gateways}))
	}
	require.NoError(t, os.WriteFile("prod/kept/gateway.toml", []byte("pd = { endpoints = [\n'a:2379',\n] } # mine\n"), 0o644))
	saveOnWindows(t, "prod/kept/store.toml")

	output := mustInit(t, "prod", "--hosts", "d", "--replace", "a")
	require.Contains(t, output, "The folders of b, c, kept have new addresses.")
	require.Contains(t, output, "hand them out again: prod/kube, prod/proxied.")
	require.NotContains(t, valuesIn(t, "prod/b/scheduler.toml"), "initial-cluster")
	require.Equal(t, "https://b:2379,https://c:2379,https://d:2379", valuesIn(t, "prod/b/scheduler.toml")["join"])

	mustInit(t, "prod", "--hosts", "e", "--replace", "b")
	mustInit(t, "prod", "--hosts", "f", "--replace", "c")
	const schedulers = "[d:2379 e:2379 f:2379]"
	for _, folder := range []string{"admin", "kube", "d/backup"} {
		require.Equal(t, schedulers, valuesIn(t, "prod/"+folder+"/client.toml")["schedulers"], folder)
	}
	for _, file := range []string{"d/gateway.toml", "kept/store.toml", "kept/gateway.toml"} {
		require.Equal(t, schedulers, valuesIn(t, "prod/"+file)["pd.endpoints"], file)
	}
	require.Contains(t, allFiles(t)["prod/kept/gateway.toml"], "# mine")
	require.Equal(t, "[https://kept:8381 https://d:8381 https://e:8381 https://f:8381]",
		valuesIn(t, "prod/kube/client.toml")["gateways"])
	require.Equal(t, "[https://proxy:443]", valuesIn(t, "prod/proxied/client.toml")["gateways"])
}

func TestDamagedFolderIsUpdatedLater(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c")
	edit(t, "prod/admin/client.toml", "schedulers =", "schedulers ==")
	require.Contains(t, mustInit(t, "prod", "--hosts", "d", "--replace", "c"), "run flotilla init prod: prod/admin/client.toml")

	require.NoError(t, os.RemoveAll("prod/c"))
	edit(t, "prod/admin/client.toml", "==", "=")
	mustInit(t, "prod")
	require.Equal(t, "[a:2379 b:2379 d:2379]", valuesIn(t, "prod/admin/client.toml")["schedulers"])
}

func TestNewHostsTakeOverFromRemovedOnes(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c", "--backup", "/mnt/backups")
	_, err := Retire("prod", "a", "b", "c")
	require.ErrorContains(t, err, "no host with a scheduler")

	changed, err := Retire("prod", "a", "b", "unknown")
	require.NoError(t, err)
	require.Equal(t, []string{"c", "admin"}, changed)

	mustInit(t, "prod", "--hosts", "d")
	mustInit(t, "prod", "--hosts", "e", "--replace", "a")
	mustInit(t, "prod", "--hosts", "f", "--replace", "b")
	c, err := readCluster("prod")
	require.NoError(t, err)
	require.Equal(t, []host{
		{Name: "c", Engine: "pebble", Cluster: "prod", Scheduler: true},
		{Name: "d", Engine: "pebble", Cluster: "prod", Scheduler: true, Backup: true},
		{Name: "e", Engine: "pebble", Cluster: "prod", Scheduler: true},
		{Name: "f", Engine: "pebble", Cluster: "prod"},
	}, c.hosts)
}

func TestAReplacementCanBeCalledOff(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c")
	mustInit(t, "prod", "--hosts", "d", "--replace", "c")
	require.NoError(t, os.Remove("prod/c/replaced"))

	_, err := Retire("prod", "d")
	require.NoError(t, err)
	require.Equal(t, "[a:2379 b:2379 c:2379]", valuesIn(t, "prod/admin/client.toml")["schedulers"])
}

func TestHostsThatLeftEarlierPassNothingOn(t *testing.T) {
	t.Chdir(t.TempDir())
	retire := func(hosts ...string) {
		_, err := Retire("prod", hosts...)
		require.NoError(t, err)
	}
	mustInit(t, "prod", "--separate-roles", "--hosts", "a,b,c,x,y", "--backup", "/mnt/backups")
	retire("a", "x", "y")
	output, _ := runInit("prod", "--hosts", "a")
	require.Contains(t, output, "has left the cluster")

	mustInit(t, "prod", "--hosts", "d")
	edit(t, "prod/d/backup.env", "/mnt/backups", "/mnt/later")
	for _, h := range []string{"b", "c", "d"} {
		edit(t, "prod/"+h+"/store.toml", "[storage]", "[storage]\nmemory-limit = '700MiB'")
	}
	retire("d")

	mustInit(t, "prod", "--hosts", "e", "--replace", "d")
	assert.Contains(t, allFiles(t)["prod/e/backup.env"], "/mnt/later")
	assert.Equal(t, "700MiB", valuesIn(t, "prod/e/store.toml")["storage.memory-limit"])
}

func TestChangedPortsReachTheListsOfAddresses(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--separate-roles", "--hosts", "a,b,c")
	for path, text := range allFiles(t) {
		if strings.HasSuffix(path, ".toml") {
			require.NoError(t, os.WriteFile(path, []byte(strings.ReplaceAll(text, ":2379", ":12379")), 0o644))
		}
	}
	edit(t, "prod/admin/client.toml", "c:8379", "c:9379")

	mustInit(t, "prod", "--hosts", "d", "--replace", "a")
	for _, h := range []string{"b", "d"} {
		assert.Equal(t, "https://b:12379,https://c:12379,https://d:12379", valuesIn(t, "prod/"+h+"/scheduler.toml")["join"])
		assert.Equal(t, "[b:12379 c:12379 d:12379]", valuesIn(t, "prod/"+h+"/store.toml")["pd.endpoints"])
	}
	assert.Equal(t, "[https://b:8379 https://c:9379 https://d:8379]", valuesIn(t, "prod/admin/client.toml")["gateways"])
}

func TestARemovedHostLosesItsCertificatesFromBeforeARenewal(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c")
	first, err := ReadHostFolder("prod/admin", "a")
	require.NoError(t, err)
	for range 2 {
		require.NoError(t, authority.Dir("prod").Renew([]string{"a/store", "b/store", "admin"}, certificateLife))
	}

	renewed, err := ReadHostFolder("prod/admin", "a")
	require.NoError(t, err)
	require.Subset(t, renewed.Serials, first.Serials)
	require.Len(t, renewed.Serials, len(first.Serials)+2)
}

func TestBackupKeysReplaceEarlierOnes(t *testing.T) {
	t.Chdir(t.TempDir())
	_, first, err := backup.NewKey()
	require.NoError(t, err)
	_, second, err := backup.NewKey()
	require.NoError(t, err)

	output, _ := runInit("prod", "--hosts", "a,b,c", "--backup-key", first)
	require.Contains(t, output, "needs a backup")

	_, classic, err := backup.NewX25519Key()
	require.NoError(t, err)
	output, _ = runInit("prod", "--hosts", "a,b,c", "--backup", "/mnt/backups", "--backup-key", first, "--backup-key", classic)
	require.Contains(t, output, "post-quantum")
	require.NoDirExists(t, "prod")

	mustInit(t, "prod", "--hosts", "a,b,c", "--backup", "/mnt/backups", "--backup-key", first)
	require.Contains(t, allFiles(t)["prod/a/backup.env"], `--must-exist --recipient `+first+`"`)

	saveOnWindows(t, "prod/a/backup.env")
	require.Contains(t, mustInit(t, "prod", "--backup-key", second), "ssh root@a systemctl restart flotilla-backup")
	require.Contains(t, allFiles(t)["prod/a/backup.env"], `--must-exist --recipient `+second+`"`)

	edit(t, "prod/a/backup.env", "--must-exist --recipient "+second, "--must-exist --recipients-file /etc/keys")
	output, _ = runInit("prod", "--backup-key", first)
	require.Contains(t, output, "would keep its earlier keys")
}

func TestDNSNameReachesOldAndNewHosts(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c")
	require.Contains(t, mustInit(t, "prod", "--dns-name", "KV.example.com"), "a, b, c have new certificates")
	mustInit(t, "prod", "--hosts", "d", "--replace", "a")

	for _, name := range []string{"b/scheduler", "b/gateway", "d/scheduler", "d/gateway"} {
		certificate, err := authority.Dir("prod").Certificate(name)
		require.NoError(t, err)
		require.NoError(t, certificate.VerifyHostname("kv.example.com"), name)
	}
	require.Equal(t, "[b:2379 c:2379 kv.example.com:2379 d:2379]", valuesIn(t, "prod/admin/client.toml")["schedulers"])

	mustInit(t, "prod", "--dns-name", "db.example.com")
	require.Equal(t, "[b:2379 c:2379 d:2379 db.example.com:2379]", valuesIn(t, "prod/admin/client.toml")["schedulers"])
}
