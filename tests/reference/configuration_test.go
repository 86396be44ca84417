package reference

import (
	"encoding"
	"encoding/json"
	"fmt"
	"go/ast"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// key is a configuration key, and the field that holds it.
type key struct {
	section, name string // the name includes the section
	owner         reflect.Type
	field         string
	value         any
}

// keysOf returns the keys of a configuration in the order of its fields.
func keysOf(section string, v reflect.Value) (keys []key) {
	for field, value := range v.Fields() {
		tag, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
		name := strings.TrimPrefix(section+"."+tag, ".")
		switch _, isText := value.Addr().Interface().(encoding.TextUnmarshaler); {
		case tag == "" || tag == "-":
		case value.Kind() == reflect.Struct && !isText:
			keys = append(keys, keysOf(name, value)...)
		default:
			keys = append(keys, key{section, name, v.Type(), field.Name, value.Interface()})
		}
	}
	return keys
}

func keysIn[C any](c C) []key { return keysOf("", reflect.ValueOf(&c).Elem()) }

// storeKeys returns the keys of a store. It fills in a derived default only if that is the same
// for a small and a large machine, and for both engines.
func storeKeys() []key {
	small, large := node.DefaultConfig(), node.DefaultConfig()
	small.Storage.MemoryLimit, small.Storage.Engine = 1, node.Pebble
	large.Storage.MemoryLimit, large.Storage.Engine = 1<<40, node.Badger
	keys, least, most := keysIn(node.DefaultConfig()), keysIn(small.InForce()), keysIn(large.InForce())
	for i := range keys {
		if reflect.DeepEqual(least[i].value, most[i].value) {
			keys[i].value = least[i].value
		}
	}
	return keys
}

// gatewayKeys returns the keys of a gateway, without the default that depends on this machine.
func gatewayKeys() []key {
	keys := keysIn(gateway.DefaultConfig())
	keys[slices.IndexFunc(keys, func(k key) bool { return k.name == "gateway.memory-limit" })].value = derived{}
	return keys
}

// derived stands for a default that the key's comment explains.
type derived struct{}

var zeroUnits = regexp.MustCompile(`(\d[hm])(?:0m)?0s"$`)

// defaultText returns the value as a configuration file has it.
func (k key) defaultText(t *testing.T) string {
	text, err := json.Marshal(k.value) // JSON and TOML agree on such values
	require.NoError(t, err)
	if string(text) == "null" {
		return "[]"
	}
	return zeroUnits.ReplaceAllString(string(text), `$1"`)
}

// meaning returns the first paragraph of the field's comment, without the name of the field.
func (k key) meaning(t *testing.T, s source) string {
	var comment string
	for _, spec := range find[*ast.TypeSpec](s.files...) {
		for _, field := range find[*ast.Field](spec) {
			if spec.Name.Name == k.owner.Name() && len(field.Names) > 0 && field.Names[0].Name == k.field {
				comment = firstParagraph(field.Doc)
			}
		}
	}
	text, ok := strings.CutPrefix(comment, k.field+" ")
	assert.True(t, ok, "describe the key %s in a comment above %v.%s that starts with %q", k.name, k.owner, k.field, k.field)
	for field := range k.owner.Fields() {
		if name := field.Name; strings.ToLower(name[1:]) != name[1:] { // others may be plain words
			assert.NotContains(t, text, name, "the comment of %v.%s is shown to users: name keys as the file does", k.owner, k.field)
		}
	}
	return markKeys(capitalize(strings.TrimPrefix(strings.TrimPrefix(text, "is "), "are ")))
}

var (
	compoundWord = regexp.MustCompile(`[a-z]+(?:[.-][a-z]+)+`)
	allKeys      = sync.OnceValue(func() []key {
		return slices.Concat(keysIn(node.DefaultConfig()), keysIn(server.DefaultConfig()), keysIn(gateway.DefaultConfig()))
	})
)

// markKeys formats the configuration keys in a text as code.
func markKeys(text string) string {
	return compoundWord.ReplaceAllStringFunc(text, func(word string) string {
		if slices.ContainsFunc(allKeys(), func(k key) bool { return k.name == word }) {
			return code(word)
		}
		return word
	})
}

// keys adds a table for each section of a role's keys. The help of a flag names its key in
// parentheses.
func (p *page) keys(t *testing.T, role string, keys []key, changeable []string) {
	flags, sources := helpOf(t, role).flags, make(map[string]source)
	for len(keys) > 0 {
		var rows [][]string
		section := keys[0].section
		for ; len(keys) > 0 && keys[0].section == section; keys = keys[1:] {
			k := keys[0]
			dir := strings.TrimPrefix(k.owner.PkgPath(), "github.com/flotillakv/flotilla/")
			if sources[dir].files == nil {
				sources[dir] = parse(t, dir)
			}
			meaning, ways := k.meaning(t, sources[dir]), code(config.EnvName(k.name))
			if slices.Contains(changeable, k.name) {
				meaning += " **Changeable at run time.**"
			}
			if role != clusterconfig.Scheduler && clusterconfig.Find(k.name) != nil {
				meaning += " **Also a [cluster setting](#cluster-settings).**"
			}
			for _, f := range flags {
				if strings.Contains(f.usage, "("+k.name+")") {
					ways = code(f.name) + ", " + ways
				}
			}
			value := code(k.defaultText(t))
			if k.value == (derived{}) {
				value = "follows the machine"
			}
			rows = append(rows, []string{code(k.name), value, meaning, ways})
		}
		if section != "" {
			p.printf("### %s", code(fmt.Sprintf("[%s]", section)))
		}
		p.table([]string{"Key", "Default", "Meaning", "Flag and variable"}, rows)
	}
}

// splitShared separates the keys of logging and security, which all servers have, from a role's own.
func splitShared(keys []key) (own, shared []key) {
	for _, k := range keys {
		if strings.HasPrefix(k.name, "log.") || strings.HasPrefix(k.name, "security.") {
			shared = append(shared, k)
		} else {
			own = append(own, k)
		}
	}
	return own, shared
}

// sharedTables returns the tables of the shared keys, and fails unless they are the same for all roles.
func sharedTables(t *testing.T, keysByRole map[string][]key) string {
	tables := make(map[string]string)
	for role, keys := range keysByRole {
		var p page
		p.keys(t, role, keys, nil)
		tables[role] = p.text.String()
	}
	for role, text := range tables {
		assert.Equal(t, tables["store"], text, "the keys of logging and security differ between store and %s", role)
	}
	return tables["store"]
}

func TestConfiguration(t *testing.T) {
	t.Parallel()
	ofCluster := settings.Default()
	isSetting := maps.Collect(ofCluster.Keys())
	var scheduler, cluster []key
	for _, k := range keysIn(server.DefaultConfig()) {
		if isSetting[k.name] != nil || clusterconfig.Find(k.name) != nil {
			cluster = append(cluster, k)
		} else {
			scheduler = append(scheduler, k)
		}
	}
	own := map[string][]key{"store": storeKeys(), "scheduler": scheduler, "gateway": gatewayKeys()}
	shared := make(map[string][]key)
	for role, keys := range own {
		own[role], shared[role] = splitShared(keys)
	}

	p := newPage("Configuration keys")
	p.prose(configurationIntroduction)
	p.printf("## Server")
	p.prose(serverKeysIntroduction)
	p.keys(t, "server", slices.DeleteFunc(keysIn(serverconfig.Default()), func(k key) bool { return k.section != "" }), nil)
	p.printf("## Store")
	p.prose(storeKeysIntroduction)
	p.keys(t, "store", own["store"], parse(t, "kv/node").stringsOf(t, "changeable"))
	p.printf("## Scheduler")
	p.prose(schedulerKeysIntroduction)
	p.keys(t, "scheduler", own["scheduler"], nil)
	p.printf("## Cluster settings")
	p.prose(settingsIntroduction)
	p.keys(t, "scheduler", cluster, nil)
	p.printf("## Gateway")
	p.prose(gatewayKeysIntroduction)
	p.keys(t, "gateway", own["gateway"], nil)
	p.printf("## Logging and security")
	p.prose(sharedKeysIntroduction)
	p.printf("%s", sharedTables(t, shared))
	assert.Contains(t, p.text.String(), "`--data-dir`, ", "the help of a flag must name its key in parentheses")
	p.check(t, "configuration.md")
}

const configurationIntroduction = `
This page lists every configuration key with its default: the keys of [a host's server](#server), of a [store](#store), a
[scheduler](#scheduler) and a [gateway](#gateway), the keys for [logging and security](#logging-and-security) that all share,
and the [cluster settings](#cluster-settings) that ´flotilla config´ changes.
For advice, see [Sizing and settings](../run/settings.md).

You can set each key in a TOML file (´--config´), with its environment variable, or with ´--set KEY=VALUE´. Some keys also have a
flag of their own. Flags override variables, and variables override the file. In the file, the key ´server.addr´ is ´addr´ in the
section ´[server]´. An unknown key is an error, but a variable that only resembles a key's is ignored with a warning.

Defaults are written as in the file. A size looks like ´"512MiB"´, and a duration like ´"500ms"´, ´"1h30m"´ or ´"7d"´. In a flag or
a variable, write a list as ´a,b´ and labels as ´zone=a,rack=b´.
`

const serverKeysIntroduction = `
´flotilla server´ runs the three roles in one process. Besides the two keys below, it has the section ´[log]´, and all other keys of
each role in a section with the role's name. So the store's key ´storage.data-dir´ is ´store.storage.data-dir´ here: ´data-dir´ in the
section ´[store.storage]´, or the variable ´FLOTILLA_STORE_STORAGE_DATA_DIR´. The roles' own flags and ´FLOTILLA_SCHEDULER´ do not apply.
Messages, ´flotilla config´ and the status ports name a key without its role.
`

const storeKeysIntroduction = `
These are the keys of ´flotilla store´. ´flotilla store --print-config´ shows the sizes that it derives from the memory of your
machine. ´FLOTILLA_SCHEDULER´ also sets ´pd.endpoints´.

[´POST /config´](http.md#store) changes ´log.level´ and the keys that are marked as changeable at run time, until the store restarts.
To change any other key that is not a cluster setting, restart the store.
`

const schedulerKeysIntroduction = `
These are the keys of ´flotilla scheduler´, besides the [cluster settings](#cluster-settings). Each scheduler of a cluster is called
a member. [´POST /config´](http.md#configuration) changes ´log.level´ until the member restarts. To change any other key, restart
the member.
`

const gatewayKeysIntroduction = `
These are the keys of ´flotilla gateway´. ´FLOTILLA_SCHEDULER´ also sets ´pd.endpoints´. To change a key, restart the gateway.
`

const sharedKeysIntroduction = `
Stores, schedulers and gateways all have these keys. A gateway checks only whether a client may connect, and the stores check the
client's role and permissions.
`

const settingsIntroduction = `
These keys of the scheduler, and the marked keys of [a store](#store) or [a gateway](#gateway), can be changed while the cluster runs,
with [´flotilla config set´](commands.md#flotilla-config-set).
Such a change is stored for all servers, and overrides their files, variables and flags until ´flotilla config reset´.
´flotilla config show´ prints the current values.
`
