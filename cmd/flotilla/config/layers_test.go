package config_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
)

type duration time.Duration

func (d *duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = duration(v)
	return err
}
func (d duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

type sample struct {
	Server struct {
		Addr    string   `toml:"addr"`
		Wait    duration `toml:"wait-time"`
		Workers int      `toml:"workers"`
	} `toml:"server"`
	PD struct {
		Endpoints []string `toml:"endpoints"`
	} `toml:"pd"`
	Insecure bool   `toml:"insecure"`
	Quota    uint64 `toml:"quota"`
}

func apply(t *testing.T, text string, env []string, flags ...config.Flag) (sample, error) {
	t.Helper()
	s, _, err := applyPlaces(t, text, env, flags...)
	return s, err
}

func applyPlaces(t *testing.T, text string, env []string, flags ...config.Flag) (sample, config.Places, error) {
	t.Helper()
	var s sample
	s.Server.Addr, s.Server.Workers = "default:1", 2
	l := config.Layers{Environ: env, Aliases: map[string]string{"FLOTILLA_SCHEDULER": "pd.endpoints"}, Flags: flags}
	if text != "" {
		l.File = filepath.Join(t.TempDir(), "c.toml")
		require.NoError(t, os.WriteFile(l.File, []byte(text), 0o600))
	}
	places, err := l.Apply(&s)
	return s, places, err
}

func TestEachLayerWinsOverTheOneBefore(t *testing.T) {
	file := "quota = 7\n[server]\naddr = \"file:1\"\nwait-time = \"5s\"\n"
	env := []string{"FLOTILLA_SERVER_WAIT_TIME=6s", "FLOTILLA_PD_ENDPOINTS=a:1, b:2", "FLOTILLA_SCHEDULER=c:1"}
	s, err := apply(t, file, env, config.Flag{Name: "wait", Key: "server.wait-time", Value: "7s"})
	require.NoError(t, err)
	require.Equal(t, "file:1", s.Server.Addr)
	require.Equal(t, duration(7*time.Second), s.Server.Wait)
	require.Equal(t, 2, s.Server.Workers)
	require.Equal(t, []string{"a:1", "b:2"}, s.PD.Endpoints)
	require.Equal(t, uint64(7), s.Quota)

	s, err = apply(t, file, env)
	require.NoError(t, err)
	require.Equal(t, duration(6*time.Second), s.Server.Wait)
}

func TestAnAliasIsOfTheEnvironment(t *testing.T) {
	file := "[pd]\nendpoints = [\"file:1\"]\n"
	for _, c := range []struct {
		env  []string
		want string
	}{
		{nil, "file:1"},
		{[]string{"FLOTILLA_SCHEDULER=alias:1"}, "alias:1"},
		{[]string{"FLOTILLA_SCHEDULER="}, "file:1"},
		{[]string{"FLOTILLA_SCHEDULER=alias:1", "FLOTILLA_PD_ENDPOINTS=key:1"}, "key:1"},
	} {
		s, err := apply(t, file, c.env)
		require.NoError(t, err)
		require.Equal(t, []string{c.want}, s.PD.Endpoints, "%v", c.env)
	}
}

func TestPlacesSayWhereAValueCameFrom(t *testing.T) {
	file := "insecure = true\n\n[server]\n\naddr = \"x:1\"\nworkers = 3\n[pd]\n"
	_, places, err := applyPlaces(t, file, []string{"FLOTILLA_QUOTA=3"}, config.Flag{Name: "workers", Key: "server.workers", Value: "4"})
	require.NoError(t, err)
	for key, want := range map[string]string{
		"insecure": "c.toml:1", "server.addr": "c.toml:5", "pd": "c.toml:7",
		"quota": "environment variable FLOTILLA_QUOTA", "server.workers": "flag --workers", "server": "flag --workers",
	} {
		require.Contains(t, places[key], want, key)
	}
	require.Empty(t, places["server.wait-time"])
}

func TestAllThatIsWrongIsTold(t *testing.T) {
	file := "quota = \"7\"\n[server]\nworkers = 1.5\nadr = \"x\"\nwait-time = \"soon\"\n[pd]\nendpoints = \"a:1\"\n"
	_, err := apply(t, file, []string{"FLOTILLA_INSECURE=perhaps"}, config.Flag{Name: "set", Key: "quoota", Value: "1"})
	var all config.Errors
	require.ErrorAs(t, err, &all)
	require.Len(t, all, 7)
	for i, want := range []string{
		`c.toml:1: quota: "7" must not be in quotes`,
		`c.toml:3: server.workers: "1.5" is not a whole number`,
		`c.toml:4: unknown key "server.adr"; the nearest known key is "server.addr"`,
		`c.toml:5: server.wait-time: "soon": `,
		`c.toml:7: pd.endpoints: "a:1" must be in brackets, as a list`,
		`environment variable FLOTILLA_INSECURE: insecure: "perhaps" is not true or false`,
		`flag --set: unknown key "quoota"; the nearest known key is "quota"`,
	} {
		require.ErrorContains(t, all[i], want)
	}
}

// What is wrong in one place hides nothing elsewhere: what is good is laid over the defaults.
func TestWhatIsGoodIsThereBesideWhatIsWrong(t *testing.T) {
	s, places, err := applyPlaces(t, "quota = \"7\"\n[server]\nworkers = 3\n", nil)
	require.Error(t, err)
	require.Equal(t, 3, s.Server.Workers)
	require.Contains(t, places["server.workers"], "c.toml:3")
	_, places, err = applyPlaces(t, "quota", nil)
	require.Error(t, err)
	require.Nil(t, places, "a file that cannot be read says nothing")
}

// Only what looks like a misspelling gets a warning, because a machine has variables for other things.
func TestMistypedVariableGetsAWarning(t *testing.T) {
	warnings := func(env ...string) []string {
		_, err := apply(t, "", env)
		require.NoError(t, err, env)
		aliases := map[string]string{"FLOTILLA_ENDPOINTS": "pd.endpoints"}
		return config.Layers{Environ: env, Aliases: aliases}.VariableWarnings(new(sample))
	}

	for name, meant := range map[string]string{
		"FLOTILLA_SERVER_ADR": "FLOTILLA_SERVER_ADDR", "FLOTILLA_SERVERADDR": "FLOTILLA_SERVER_ADDR", "FLOTILLA_WORKERS": "FLOTILLA_SERVER_WORKERS",
		"FLOTILLA_PD_ENDPOINT": "FLOTILLA_PD_ENDPOINTS",
	} {
		want := "environment variable " + name + " is ignored, because no key has this name; the nearest variable is " + meant
		require.Equal(t, []string{want}, warnings(name+"=1"))
	}
	for _, name := range []string{"FLOTILLA_BIN", "FLOTILLA_VERSION", "FLOTILLA_HOME", "FLOTILLA_PORT", "FLOTILLA_SERVICE_HOST", "FLOTILLA_PORT_2379_TCP_ADDR", "FLOTILLA", "PATH"} {
		require.Empty(t, warnings(name+"=1"), name)
	}
	require.Empty(t, warnings("FLOTILLA_WORKERS=x", "FLOTILLA_SERVER_WORKERS=3"), "beside the right one, it is another program's")
	require.Empty(t, warnings("FLOTILLA_ENDPOINTS=a:1"), "an alias is no misspelling")
}

func TestWhatCannotBeSaysWhere(t *testing.T) {
	for _, c := range []struct {
		name, file string
		env        []string
		flag       config.Flag
		want       string
	}{
		{name: "misspelt key", file: "[server]\nadr = \"x\"\n", want: `c.toml:2: unknown key "server.adr"; the nearest known key is "server.addr"`},
		{name: "key in the wrong section", file: "endpoints = [\"x\"]\n", want: `c.toml:1: unknown key "endpoints"; the nearest known key is "pd.endpoints"`},
		{name: "nothing near", file: "\n\nzzzzzzzz = 1\n", want: `c.toml:3: unknown key "zzzzzzzz"`},
		{name: "unknown section", file: "[sever]\naddr = \"x\"\n", want: `c.toml:1: unknown key "sever"; the nearest known key is "server"`},
		{name: "wrong type", file: "[server]\nworkers = \"two\"\n", want: "c.toml:2: server.workers: "},
		{name: "bad duration", file: "[server]\n\nwait-time = \"5 apples\"\n", want: "c.toml:3: server.wait-time: "},
		{name: "text without quotes", file: "[server]\naddr = 7\n", want: "c.toml:2: server.addr: 7 must be in quotes"},
		{name: "section as a key", file: "server = 7\n", want: "c.toml:1: server: is a section, not a key"},
		{name: "key as a section", file: "[server.addr]\nx = 1\n", want: "c.toml:1: server.addr: takes one value"},
		{name: "in one line", file: "quota = 1\nserver = { adr = \"x\" }\n", want: `c.toml:2: unknown key "server.adr"`},
		{name: "twice", file: "quota = 1\nquota = 2\n", want: "c.toml:2: "},
		{name: "no TOML", file: "[server\n", want: "c.toml:1: "},
		{name: "negative", file: "quota = -1\n", want: "c.toml:1: quota: "},
		{name: "too large", file: "quota = 99999999999999999999999\n", want: "c.toml:1: "},
		{name: "variable", env: []string{"FLOTILLA_SERVER_WORKERS=x"}, want: `environment variable FLOTILLA_SERVER_WORKERS: server.workers: "x" is not a whole number`},
		{name: "flag", flag: config.Flag{Name: "insecure", Key: "insecure", Value: "perhaps"}, want: `flag --insecure: insecure: "perhaps" is not true or false`},
	} {
		t.Run(c.name, func(t *testing.T) {
			var flags []config.Flag
			if c.flag.Name != "" {
				flags = append(flags, c.flag)
			}
			_, err := apply(t, c.file, c.env, flags...)
			var e *config.Error
			require.ErrorAs(t, err, &e)
			require.ErrorContains(t, err, c.want)
		})
	}
	_, err := apply(t, "", nil)
	require.NoError(t, err)
	_, err = config.Layers{File: filepath.Join(t.TempDir(), "none.toml")}.Apply(new(sample))
	require.ErrorContains(t, err, "none.toml: no such file")
}

// Editors on Windows save UTF-16, or begin with a byte order mark.
func TestFilesAreReadAsWindowsSavesThem(t *testing.T) {
	text := "# Größe\r\nquota = 7\r\n[server]\r\naddr = \"ü:1\"\r\n"
	little, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	big, err := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	for _, file := range []string{text, "\xef\xbb\xbf" + text, little, big} {
		s, err := apply(t, file, nil)
		require.NoError(t, err, "%q", file)
		require.Equal(t, "ü:1", s.Server.Addr)
		require.Equal(t, uint64(7), s.Quota)
	}
	for file, want := range map[string]string{
		little[2:]:                         "c.toml:1: has characters that are not UTF-8 text: save the file as UTF-8",
		"quota = 7\n# Gr\xf6\xdfe\n":       "c.toml:2: has characters that are not UTF-8",
		"quota =\u00a07\n":                 `c.toml:1: '\u00a0' (U+00A0) is not allowed here`,
		"[server]\naddr = \u201cx:1\u201d": "c.toml:2: '\u201c' (U+201C) is not allowed here",
	} {
		_, err := apply(t, file, nil)
		require.ErrorContains(t, err, want, "%q", file)
	}
}

func TestPrintedConfigurationCanBeReadBack(t *testing.T) {
	s, err := apply(t, "[server]\nwait-time = \"90s\"\n[pd]\nendpoints = [\"a:1\"]\n", nil)
	require.NoError(t, err)
	text, err := config.Print(s)
	require.NoError(t, err)
	again, err := apply(t, string(text), nil)
	require.NoError(t, err)
	require.Equal(t, s, again)
}

func TestAListInAFlagMayBeWrittenAsInAFile(t *testing.T) {
	for text, want := range map[string][]string{
		`["a:1", 'b:2']`:  {"a:1", "b:2"},
		`[a, b]`:          {"a", "b"}, // a shell has removed the quotes
		`[]`:              {},
		`[::1]:1,[::2]`:   {"[::1]:1", "[::2]"},
		`[::1]`:           {"[::1]"},
		`["[::1]:2379"] `: {"[::1]:2379"},
	} {
		s, err := apply(t, "", nil, config.Flag{Name: "set", Key: "pd.endpoints", Value: text})
		require.NoError(t, err)
		require.Equal(t, want, s.PD.Endpoints, text)
	}
}
