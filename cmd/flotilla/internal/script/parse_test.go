package script

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

func TestAScriptIsReadAsUsersSaveIt(t *testing.T) {
	const plain = "put käse 'a b'\nget käse\nscan a '' 5\n"
	want := []Statement{
		{Verb: "put", args: [][]byte{[]byte("käse"), []byte("a b")}},
		{Verb: "get", args: [][]byte{[]byte("käse")}},
		{Verb: "scan", scan: client.Scan{From: []byte("a"), Limit: 5}},
	}
	crlf := strings.ReplaceAll(plain, "\n", "\r\n")
	utf16 := func(order unicode.Endianness) string {
		text, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(crlf)
		require.NoError(t, err)
		return text
	}
	for name, text := range map[string]string{
		"plain":            plain,
		"CRLF":             crlf,
		"CR":               strings.ReplaceAll(plain, "\n", "\r"),
		"byte order marks": "\ufeff" + strings.ReplaceAll(plain, "\n", "\n\ufeff"),
		"UTF-16 LE":        utf16(unicode.LittleEndian),
		"UTF-16 BE":        utf16(unicode.BigEndian),
		"no final newline": strings.TrimSpace(plain),
		"typed":            "# it's a comment\n\n  PUT\tkäse   \"a\\x20b\" # \"\n \t\nGet hex:6bc3a47365\nscan 'text:a' \"\" 5 \n",
	} {
		script, err := Read(strings.NewReader(text))
		require.NoError(t, err, name)
		for i := range script {
			script[i].Line = 0
		}
		require.Equal(t, want, script, name)
	}
}

func TestAMistakeInAScriptNamesItsLine(t *testing.T) {
	for line, want := range map[string]string{
		"watch a":                                `"watch" is not a command of a transaction`,
		"get a --at 5m":                          "inside a transaction, get takes --ttl",
		"put a b --ttl":                          "needs an argument",
		"put a b --ttl -1s":                      "must not be negative",
		"scan --prefx a":                         "unknown flag: --prefx",
		"scan --limit -1":                        `the limit "-1" is not`,
		"incr a 1.5":                             "is not an integer",
		"cas --absent a b c":                     "too many words for cas --absent KEY NEW",
		"rm --prefix a":                          "needs --yes",
		"rm --prefix '' --yes":                   "--prefix is empty",
		"COMMIT":                                 "commit is not needed",
		"put a":                                  "too few words for put KEY VALUE",
		"put color #fff":                         "begins with #",
		"put a hello world":                      "quote a word that has spaces",
		"rm" + strings.Repeat(" a", maxWords):    "more than 1000 words",
		"get ''":                                 "the key is empty",
		"put a hex:zz":                           "is not hex notation",
		"scan a b -1":                            `the limit "-1" is not`,
		"put a 'b":                               "single quote is not closed",
		`put a "C:\dir"`:                         "write a backslash as",
		`put a 'it''s'`:                          "a space must follow",
		"put a “b”":                              "use straight quotes",
		"put a\u00a0b c":                         "U+00A0",
		"put a \x1b[2J":                          "U+001B",
		"'\x1b[2J' a":                            `"\x1b[2J" is not`,
		"put k\xe4se b":                          "save the file as UTF-8",
		"g\x00e\x00t\x00 \x00":                   "save the file as UTF-8",
		"put a hex:" + strings.Repeat("z", 1000): "z…",
	} {
		_, err := Read(strings.NewReader("put a b\r\n\r\n" + line + "\r\n"))
		require.ErrorContains(t, err, want, line)
		require.Regexp(t, `^line 3\b`, err.Error())
		require.Equal(t, command.ExitUsage, command.ExitCode(err))
	}
}

type endlessComment struct{}

func (endlessComment) Read(p []byte) (int, error) {
	return copy(p, strings.Repeat("#", min(len(p), 4096))), nil
}

func TestAScriptHasLimits(t *testing.T) {
	full := strings.Repeat("rm a\n", transaction.MaxKeys)
	script, err := Read(strings.NewReader(full))
	require.NoError(t, err)
	require.Len(t, script, transaction.MaxKeys)
	for _, in := range []io.Reader{strings.NewReader(full + "rm a"), endlessComment{}} {
		_, err = Read(in)
		require.EqualError(t, err, "the script exceeds the limit of 100000 commands and 64 MiB")
	}
}

// Any input gives statements or an error that a terminal can show.
func FuzzReadScript(f *testing.F) {
	for _, seed := range []string{"put a \"b\\n\" # c\r\nscan '' hex:00 3", "\xff\xfeg\x00e\x00t\x00", "expect esc:\\ b64:=", "absent '\x1b", "get 'hex:\u202e'"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		script, err := Read(strings.NewReader(string(text)))
		if err != nil {
			require.True(t, command.PlainText(err.Error()) && strings.HasPrefix(err.Error(), "line "), "%q", err)
		}
		for _, s := range script {
			require.Contains(t, verbs, s.Verb)
			require.True(t, len(s.args) == 0 || len(s.args[0]) > 0)
		}
	})
}

// A printed pair is safe for a terminal, and is read back as the same bytes.
func FuzzPrintedPairsAreReadBack(f *testing.F) {
	for _, seed := range []string{"", "--", "--ttl", "a b", " ", `"a"`, "'", "#", "a #b", `a\ b`, `{"a":1}`, "hex:00", "text: x", "“a”", "\x1b\n\t\xff", "\ufeff", "\ufffd"} {
		f.Add([]byte(seed), []byte(seed))
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if len(key) == 0 {
			key = []byte("key")
		}
		require.True(t, command.PlainText(Word(key)+Word(value)))
		script, err := Read(strings.NewReader("put " + Word(key) + "\t" + Word(value) + "\n"))
		require.NoError(t, err)
		require.Equal(t, []Statement{{Line: 1, Verb: "put", args: [][]byte{key, append([]byte{}, value...)}}}, script)
	})
}
