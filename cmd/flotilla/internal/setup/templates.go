package setup

import (
	"bytes"
	"embed"
	"encoding/json"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"text/template"

	"github.com/flotillakv/flotilla/security/authority"
)

//go:embed templates
var templateFiles embed.FS

// values is what the templates of a host's files need.
type values struct {
	host
	IsNew      bool     // the host is one of the cluster's first
	Listen     string   // the address to listen on
	Schedulers []string // their hosts
	Endpoints  []string // their client ports
	JoinPort   string

	EtcdPorts map[string]int // by keyspace

	configDir, dataDir string
}

func (ch *change) valuesFor(h host) values {
	v := values{
		host: h, IsNew: ch.isNew, Listen: h.listen(), EtcdPorts: ch.etcdPorts(),
		Schedulers: ch.schedulers(), Endpoints: ch.clientSettings("").Schedulers, JoinPort: ch.ports[authority.Scheduler],
		configDir: hostConfigDir, dataDir: "/var/lib/flotilla",
	}

	if h.isLoopback() {
		v.configDir = filepath.ToSlash(filepath.Join(ch.abs, h.Name))
		v.dataDir = path.Join(v.configDir, "data")
	}
	return v
}

// Config returns the path that a file of the host's folder has when the servers run.
func (v values) Config(name string) string { return path.Join(v.configDir, name) }

// Data returns the data directory of a server.
func (v values) Data(role string) string { return path.Join(v.dataDir, role) }

// EachScheduler formats the name of each host with a scheduler, and joins the results with commas.
func (v values) EachScheduler(format string) string {
	parts := make([]string, len(v.Schedulers))
	for i, name := range v.Schedulers {
		parts[i] = fmt.Sprintf(format, name)
	}
	return strings.Join(parts, ",")
}

// render returns the content of the file with the given name.
func render(name string, data any) ([]byte, error) {
	functions := template.FuncMap{"toml": tomlValue, "env": envValue, "isS3": isS3}
	all, err := template.New("").Funcs(functions).ParseFS(templateFiles, "templates/*")
	if err != nil {
		return nil, err
	}

	var text bytes.Buffer
	err = all.ExecuteTemplate(&text, name+".tmpl", data)
	return text.Bytes(), err
}

// tomlValue quotes a string or a list of strings, which TOML writes as JSON does.
func tomlValue(v any) (string, error) {
	text, err := json.Marshal(v)
	return string(text), err
}

// envValue quotes text so that systemd and a shell both read it unchanged.
func envValue(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(text) + `"`
}

// envText undoes envValue, and also accepts single quotes or none.
func envText(value string) string {
	if inner, quoted := strings.CutPrefix(value, `"`); quoted {
		return strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\$`, "$", "\\`", "`").Replace(strings.TrimSuffix(inner, `"`))
	}
	return strings.Trim(value, "'")
}
