package setup

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/security/authority"
)

func runInit(args ...string) (output string, exitCode int) {
	var out bytes.Buffer
	exitCode = command.Run(Init, args, &out, &out)
	return out.String(), exitCode
}

func mustInit(t *testing.T, args ...string) string {
	t.Helper()
	output, exitCode := runInit(args...)
	require.Zero(t, exitCode, output)
	return output
}

// allFiles returns the content of the working directory. A directory has the empty text.
func allFiles(t *testing.T) map[string]string {
	t.Helper()
	files := make(map[string]string)
	require.NoError(t, filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		var text []byte
		if err == nil && !d.IsDir() {
			text, err = os.ReadFile(path)
		}
		files[filepath.ToSlash(path)] = string(text)
		return err
	}))
	return files
}

func TestManualShowsTheFiles(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/run/production.md")
	require.NoError(t, err)
	reference, err := os.ReadFile("../../../../docs/reference/files.md")
	require.NoError(t, err)

	t.Chdir(t.TempDir())
	output := mustInit(t, "prod", "--hosts", "10.0.0.1,10.0.0.2,10.0.0.3")
	require.Contains(t, string(reference), "```toml\n"+allFiles(t)["prod/10.0.0.1/server.toml"]+"```")

	loop := output[strings.Index(output, "for host"):strings.Index(output, "done\n")]
	require.Contains(t, string(page), strings.ReplaceAll(loop, "\n  ", "\n"))
}

func TestAllSchedulersGetTheClustersName(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "my shop (eu)", "--hosts", "a,b,c")
	mustInit(t, "prod", "--hosts", "a,b,c", "--name", "eu/prod")
	require.NotContains(t, mustInit(t, "prod", "--hosts", "d", "--replace", "a"), "Inherited")

	files := allFiles(t)
	require.Contains(t, files["my shop (eu)/c/server.toml"], `cluster-name = "my-shop-eu"`)
	require.Contains(t, files["prod/d/server.toml"], `cluster-name = "eu/prod"`)
}

func TestWrongInputWritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c", "--backup", "/mnt/backups")
	mustInit(t, "zoned", "--hosts", "a,b,c", "--zones", "x,y,z")
	mustInit(t, "torn", "--hosts", "a,b,c")
	require.NoError(t, os.Remove("torn/c/services"))
	mustInit(t, "edited", "--hosts", "a,b,c")
	edit(t, "edited/a/host.toml", "pebble", "rocksdb")
	edit(t, "edited/b/server.toml", "[store.pd]", "[store.pd")
	before := allFiles(t)

	for args, cause := range map[string]string{
		"new --hosts a,b,A":                             "names a twice",
		"new --hosts a,b":                               "needs three hosts",
		"new":                                           "needs three hosts",
		"new --hosts a b c":                             "with commas between them",
		"new --hosts a,b,c:22":                          "without a user, scheme or port",
		"new --hosts a,b,../c":                          "is not a DNS name",
		"new --hosts a,b,$(c)":                          "is not a DNS name",
		"new --hosts a,b,10.0.0.300":                    "is not a DNS name",
		"new --hosts a,b,0.0.0.0":                       "not the address of one machine",
		"new --hosts a,b,fd00::1":                       "give its DNS name",
		"new --hosts a,b,admin":                         "the administrator's folder",
		"new --hosts a,b,authority.key":                 "the authority's file",
		"new --hosts a,b,localhost":                     "to rehearse",
		"new --hosts a,b,127.0.0.1":                     "is a loopback address",
		"new --hosts a,b,c --zones x,y":                 "one zone for each host",
		"new --hosts a,b,c --zones x,y,X":               "needs three zones",
		"new --hosts a,b,c --zones x,y,z=1":             "cannot name a zone",
		"new --hosts a,b,c --engine rocksdb":            "not pebble or badger",
		"new --hosts a,b,c --backup=":                   "--backup is empty",
		"new --hosts a,b,c --backup backups":            "relative path",
		"new --hosts a,b,c --backup file:///tmp/b":      "cannot keep files in /tmp",
		"new --hosts a,b,c --backup gs://bucket":        "begins with gs://",
		"new --hosts a,b,c --backup s3://u:hush@bucket": "credentials",
		"new --hosts a,b,c --name a:b":                  "is not a name",
		"prod --hosts d --name other":                   "flotilla config set cluster-name",
		"new --hosts d --replace c":                     "has none",
		"new --hosts " + strings.Repeat("a,", 257):      "up to 256",
		". --hosts a,b,c":                               "is not empty",
		"prod/a/services --hosts a,b,c":                 "not a directory",
		"prod --hosts a,b,c":                            "is not overwritten",
		"prod --hosts d,c":                              "is not overwritten",
		"prod":                                          "has a cluster already",
		"prod --backup /mnt/other":                      "has a backup already",
		"prod --hosts d --replace e":                    "hosts: a, b, c",
		"prod --hosts d,e --replace a":                  "exactly one",
		"prod --hosts d --zones x":                      "without zones",
		"zoned --hosts d":                               "give the zone of d",
		"edited --hosts d":                              "edited/a/host.toml is not pebble",
		"edited --hosts d --engine pebble":              "edited/b/server.toml",
		"prod --backup-key AGE-SECRET-KEY-hush":         "takes the public key",
		"new --hosts a,b,c --standby=":                  "--standby is empty",
		"new --hosts a,b,c --standby east":              "--standby east is a relative path",
		"new --hosts a,b,c --standby /home/east":        "the follower's service cannot",
		"prod --standby file:///mnt/backups/":           "the same URL",
		"prod --standby-key prod/a/services":            "has no secret key",
		"prod --standby-key AGE-SECRET-KEY-hush":        "the name of a file",
		"prod --standby /mnt/b --standby-key missing":   "no such file",
		"prod --separate-roles":                         "applies only to new hosts",
		"prod --convert d":                              "is not one of the hosts",
		"prod --convert a":                              "is for one process already",
		"prod --convert a --separate-roles --hosts d":   "give --hosts in another run",
		"edited --convert b --separate-roles":           "edited/b/server.toml",
		"torn --hosts d":                                "is incomplete",
	} {
		output, exitCode := runInit(strings.Fields(args)...)
		require.Contains(t, []int{2, 4}, exitCode, "%s: %s", args, output)
		require.Contains(t, output, cause, args)
		require.NotContains(t, output, "hush")
		require.Equal(t, before, allFiles(t), args)
	}
}

func TestLaterRunsKeepCertificatesAndDuties(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "\ufeffA\r\nb\r\n\r\nc, d", "--zones", "x,x,y,z", "--engine", "Badger", "--backup", "s3://bucket")
	require.NoError(t, os.WriteFile("prod/a/backup.env", []byte("edited"), 0o600))
	before := allFiles(t)

	mustInit(t, "prod", "--hosts", "e", "--replace", "a")
	mustInit(t, "prod", "--hosts", "f", "--zones", "y")
	after := allFiles(t)
	maps.DeleteFunc(before, func(path, _ string) bool {
		return strings.HasSuffix(path, "/server.toml") || strings.HasSuffix(path, clientFile)
	})
	require.Subset(t, after, before)
	require.Equal(t, "edited", after["prod/e/backup.env"])
	require.Equal(t, after["prod/a/services"], after["prod/e/services"])
	require.NotContains(t, after["prod/e/server.toml"], "initial-cluster")
	require.Contains(t, after["prod/f/server.toml"], `["c:2379","d:2379","e:2379"]`)

	// The name of a replaced host is free once its folder is gone.
	require.NoError(t, os.RemoveAll("prod/a"))
	mustInit(t, "prod", "--hosts", "a", "--zones", "z")
	c, err := readCluster("prod")
	require.NoError(t, err)
	require.Equal(t, []host{
		{Name: "a", Zone: "z", Engine: "badger", Cluster: "prod"},
		{Name: "b", Zone: "x", Engine: "badger", Cluster: "prod"},
		{Name: "c", Zone: "y", Engine: "badger", Cluster: "prod", Scheduler: true},
		{Name: "d", Zone: "z", Engine: "badger", Cluster: "prod", Scheduler: true},
		{Name: "e", Zone: "x", Engine: "badger", Cluster: "prod", Scheduler: true, Backup: true},
		{Name: "f", Zone: "y", Engine: "badger", Cluster: "prod"},
	}, c.hosts)
}

func TestFailedRunRemovesItsFolders(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c")
	require.NoError(t, os.WriteFile("prod/admin/authority.key", []byte("damaged"), 0o600))
	before := allFiles(t)

	output, exitCode := runInit("prod", "--hosts", "d", "--replace", "c")
	require.NotZero(t, exitCode)
	require.Contains(t, output, "authority.key")
	require.Equal(t, before, allFiles(t))
}

func TestKeysArePrivateAndUnique(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c", "--backup", "s3://bucket")

	keys := make(map[string]bool)
	for path, text := range allFiles(t) {
		key, _, found := strings.Cut(text, "END PRIVATE KEY")
		if !found && filepath.Base(path) != backupFile {
			continue
		}
		require.False(t, keys[key], "%s has the key of another file", path)
		keys[key] = true

		info, err := os.Stat(path)
		require.NoError(t, err)
		require.EqualValues(t, 0o600, info.Mode().Perm(), path)
	}
	require.Len(t, keys, 13, "nine servers, two files of the backup, the administrator and the authority")
}

func TestRotationReachesEveryFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c", "--backup", "/mnt/backups")
	require.NoError(t, authority.Dir("prod/other").Init(nil, certificateLife))
	before := allFiles(t)

	d := authority.Dir("prod")
	names, err := d.Names()
	require.NoError(t, err)
	require.NoError(t, d.Rotate())
	require.NoError(t, d.Renew(names, certificateLife))
	require.NoError(t, d.Retire())

	for path, text := range allFiles(t) {
		ours := strings.Contains(text, "-----BEGIN") && !strings.HasPrefix(path, "prod/other/")
		require.Equal(t, ours, text != before[path], path)
	}

	tls := clientdir.TLS("prod/a/backup")
	require.NoError(t, tls.Validate())
	renewed, err := d.Certificate("a/backup")
	require.NoError(t, err)
	require.Equal(t, []string{backupUser}, renewed.Subject.OrganizationalUnit)
}

func TestUnusualPathsStayText(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's \"$HOME\" & `ü` \\n")
	mustInit(t, dir, "--hosts", "127.0.0.1,127.0.0.2,127.0.0.3", "--backup", dir+"/backups")

	server := serverconfig.Default()
	_, err := config.Layers{File: dir + "/127.0.0.2/server.toml"}.Apply(&server)
	require.NoError(t, err)
	require.NoError(t, server.Validate())
	require.NoError(t, server.CheckFiles())
	require.Equal(t, dir+"/127.0.0.2/data/store", server.Store.Storage.DataDir)

	script := ". " + cluster{dir: dir}.argument("127.0.0.1", backupFile) + `; printf %s "$BACKUP_URL"`
	url, err := exec.Command("sh", "-c", script).Output()
	require.NoError(t, err)
	require.Equal(t, dir+"/backups", string(url))
}
