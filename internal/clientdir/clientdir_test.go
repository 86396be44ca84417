package clientdir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func folderWith(t *testing.T, text string) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, settingsFile), []byte(text), 0o600))
	return dir
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	const text = "schedulers = ['a:2379']\r\n\r\nKeyspace = 'shop'"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)

	for _, file := range []string{text, "\ufeff" + text, wide} {
		s, err := Read(folderWith(t, file))
		require.NoError(t, err)
		require.Equal(t, Settings{Schedulers: []string{"a:2379"}, Keyspace: "shop"}, s)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for dir, cause := range map[string]string{
		"":          Variable,
		t.TempDir(): "client.toml does not exist",

		folderWith(t, ""):                                  "names no scheduler",
		folderWith(t, "schedulers = 'a'"):                  "client.toml:1:",
		folderWith(t, "schedulers = ['a']\nkeyspac = 'x'"): `client.toml:2: unknown key "keyspac"`,
		folderWith(t, "# \xe4"):                            "save the file as UTF-8",
	} {
		_, err := Read(dir)
		require.ErrorContains(t, err, cause)
	}
}
