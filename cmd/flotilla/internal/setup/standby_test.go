package setup

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/security/authority"
)

// writeKey writes a secret key to a file, and returns the line that the follower needs.
func writeKey(t *testing.T, file string) string {
	t.Helper()
	secret, public, err := backup.NewKey()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte("# public key: "+public+"\r\n"+secret), 0o644))
	return secret + "\n"
}

func TestFollowerIsAnAdministratorWithItsOwnName(t *testing.T) {
	t.Chdir(t.TempDir())
	key := writeKey(t, "east.key")
	output := mustInit(t, "west", "--hosts", "a,b,c", "--standby", "s3://bucket/east", "--backup", "s3://bucket/west", "--standby-key", "east.key", "--unencrypted")
	require.Contains(t, output, "scheduler, store, gateway, backup, standby\n")
	require.Contains(t, output, "credentials into west/a/standby.env")
	require.NotContains(t, output, "flotilla app add")

	files := allFiles(t)
	require.Contains(t, files["west/a/services"], " flotilla-standby")
	require.NotContains(t, files["west/b/services"], "standby")
	require.Contains(t, files["west/a/standby.env"], `STANDBY_FOLLOW_FLAGS="--identity /etc/flotilla/standby/source.key"`)
	require.Equal(t, key, files["west/a/standby/source.key"])
	for _, file := range []string{"standby.env", "standby/source.key", "standby/key.pem"} {
		info, err := os.Stat("west/a/" + file)
		require.NoError(t, err)
		require.EqualValues(t, 0o600, info.Mode().Perm(), file)
	}

	d := authority.Dir("west")
	names, err := d.Names()
	require.NoError(t, err)
	require.NoError(t, d.Renew(names, certificateLife))
	require.NotEqual(t, files["west/a/standby/cert.pem"], allFiles(t)["west/a/standby/cert.pem"])

	renewed, err := d.Certificate("a/standby")
	require.NoError(t, err)
	require.Equal(t, "admin", renewed.Subject.CommonName)
	require.Equal(t, []string{standbyUser}, renewed.Subject.OrganizationalUnit)

	folder, err := ReadHostFolder("west/admin", "a")
	require.NoError(t, err)
	require.True(t, folder.OnlyStandby)
	require.Contains(t, folder.Serials, renewed.SerialNumber.Text(16))
}

func TestFollowerMovesWithItsKeys(t *testing.T) {
	t.Chdir(t.TempDir())
	first, second := writeKey(t, "first.key"), writeKey(t, "second.key")
	mustInit(t, "west", "--hosts", "a,b,c,d")
	require.Contains(t, mustInit(t, "west", "--standby", "/mnt/east"), "let the user flotilla read it")

	edit(t, "west/a/standby.env", `FLAGS=""`, `FLAGS="--rate-limit 0"`)
	mustInit(t, "west", "--standby-key", "second.key")
	output := mustInit(t, "west", "--standby-key", "first.key", "--standby-key", "second.key")
	require.Contains(t, output, "ssh root@a systemctl restart flotilla-standby")

	require.Contains(t, mustInit(t, "west", "--hosts", "e", "--replace", "a"), "The follower moves to e")
	_, err := Retire("west", "e")
	require.NoError(t, err)
	mustInit(t, "west")

	files := allFiles(t)
	require.Contains(t, files["west/b/services"], "flotilla-standby")
	require.Contains(t, files["west/b/standby.env"], `FLAGS="--rate-limit 0 --identity /etc/flotilla/standby/source.key"`)
	require.Equal(t, first+second, files["west/b/standby/source.key"])
	require.Equal(t, "[b:2379 c:2379]", valuesIn(t, "west/b/standby/client.toml")["schedulers"])
	require.NotContains(t, files, "west/e/standby.env")
}

func TestAStandbyOfEncryptedBackupsWritesNoPlainOnes(t *testing.T) {
	t.Chdir(t.TempDir())
	writeKey(t, "east.key")
	_, public, err := backup.NewKey()
	require.NoError(t, err)
	mustInit(t, "plain", "--hosts", "a,b,c", "--standby", "/mnt/east", "--backup", "/mnt/west")
	mustInit(t, "keyed", "--hosts", "a,b,c", "--standby", "/mnt/east", "--standby-key", "east.key")
	before := allFiles(t)

	for _, args := range [][]string{
		{"new", "--hosts", "a,b,c", "--standby", "/mnt/east", "--standby-key", "east.key", "--backup", "/mnt/west"},
		{"plain", "--standby-key", "east.key"},
		{"keyed", "--backup", "/mnt/west"},
	} {
		output, _ := runInit(args...)
		require.Contains(t, output, "add --backup-key with a public key, or --unencrypted")
		require.Equal(t, before, allFiles(t), args)
	}

	mustInit(t, "plain", "--standby-key", "east.key", "--unencrypted")
	require.Contains(t, allFiles(t)["plain/a/backup.env"], `--must-exist --unencrypted"`)
	mustInit(t, "plain", "--standby-key", "east.key")
	mustInit(t, "plain", "--backup-key", public)
	require.Contains(t, allFiles(t)["plain/a/backup.env"], `--must-exist --recipient `+public+`"`)
	mustInit(t, "plain", "--standby-key", "east.key")
}

func TestFollowerThatCannotWorkIsRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	writeKey(t, "east.key")
	mustInit(t, "west", "--hosts", "a,b,c", "--standby", `/mnt/$east "1"`)
	saveOnWindows(t, "west/a/standby.env")
	mustInit(t, "prod", "--hosts", "a,b,c")
	require.NoError(t, authority.Dir("prod").Add(standbyUser, authority.Client, nil, certificateLife))
	before := allFiles(t)

	for cause, args := range map[string][]string{
		"same URL":               {"west", "--backup", `/mnt//$east "1"/`},
		"have the same":          {"new", "--hosts", "a,b,c", "--backup", "s3://bucket/p/", "--standby", "S3://bucket/p"},
		"has a follower already": {"west", "--standby", "/mnt/other"},
		"needs a standby":        {"prod", "--standby-key", "east.key"},
		"another name":           {"prod", "--standby", "/mnt/east"},
	} {
		output, exitCode := runInit(args...)
		require.NotZero(t, exitCode, output)
		require.Contains(t, output, cause)
		require.Equal(t, before, allFiles(t), cause)
	}

	mustInit(t, "new", "--hosts", "a,b,c", "--backup", "s3://bucket/p?endpoint=https://west", "--standby", "s3://bucket/p?endpoint=https://east")
}
