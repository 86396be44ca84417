package setup

import (
	"errors"
	"io/fs"
	"path"
	"reflect"
	"regexp"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/security/authority"
)

// A new host inherits what users have changed in the folders of most other hosts. What only a few
// have may belong to their machines, so init names it, and leaves the choice to the user.

// notInherited has the keys and tables that describe one host, or that init itself keeps right.
var notInherited = []string{
	"name", "zone", "only-on-host", "server.only-on-host", "server.labels.zone", "server.staged",
	"initial-cluster", "initial-cluster-state", "initial-cluster-token", "join", "new-cluster",
	"moved-members", "recover-cluster-id",
	"pd.endpoints", "etcd.listen", "security.cert-path", "security.key-path", "security.pair-ca-path",
}

var (
	engineKey = key{"storage", "engine"}
	hostWord  = regexp.MustCompile(`[A-Za-z0-9._-]+`)
)

// configuration returns the files of a new host.
func (ch *change) configuration(h host) (configuration, error) {
	files, err := newConfiguration(ch.valuesFor(h))
	if err != nil {
		return nil, err
	}
	for _, role := range h.roles() {
		if err := ch.inherit(files, h, role); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// inherit adds the settings of one role to the files of a new host.
func (ch *change) inherit(files configuration, h host, role authority.Role) error {
	voters, edited := 0, make(map[key][]string)
	for _, model := range ch.models {
		if model.Name != ch.retired.Name && slices.Contains(ch.removed, model) {
			continue // nobody has edited its files since it left
		}

		if !slices.Contains(model.roles(), role) {
			continue
		}

		edits, err := ch.editsOf(model, role, h.Name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return command.Usage(err)
		}

		voters++
		for k, value := range edits {
			edited[k] = append(edited[k], value)
		}
	}

	s := h.section(role)
	for _, k := range sortedKeys(edited) {
		if value, found := majority(edited[k], voters); found && s.holds(k) {
			files.set(s, k, value)
			ch.inherited = appendNew(ch.inherited, s.describe(k))
		} else if s.holds(k) || !s.shared { // one process has the log of the store
			ch.differing = appendNew(ch.differing, s.describe(k))
		}
	}
	return nil
}

// editsOf returns the encoded values in which a host's file differs from the one that init writes.
// Where they name the host, they name its heir instead.
func (ch *change) editsOf(model host, role authority.Role, heir string) (map[key]string, error) {
	s := model.section(role)
	present, err := ch.readSection(model.Name, s)
	if err != nil {
		return nil, err
	}
	written, err := writtenValues(ch.valuesFor(model), role)
	if err != nil {
		return nil, err
	}

	edits := make(map[key]string)
	for k, value := range present {
		if reflect.DeepEqual(value, written[k]) || !ch.mayInherit(k) {
			continue
		}
		encoded, err := tomlValue(value)
		if err != nil {
			return nil, usage("%s in %s: %v", s.key(k), ch.path(model.Name, s.file), err)
		}
		edits[k] = hostWord.ReplaceAllStringFunc(encoded, func(word string) string {
			if word == model.Name {
				return heir
			}
			return word
		})
	}
	return edits, nil
}

func writtenValues(v values, role authority.Role) (map[key]any, error) {
	text, err := render(string(role)+".toml", v)
	if err != nil {
		return nil, err
	}
	var decoded map[string]any
	err = toml.Unmarshal(text, &decoded)
	return flatten(decoded), err
}

func (ch *change) mayInherit(k key) bool {
	if k == engineKey {
		return !ch.engineGiven
	}
	return !slices.Contains(notInherited, k.String()) && !slices.Contains(notInherited, k.table)
}

// majority returns the value that more than half of all voters have chosen.
func majority(votes []string, voters int) (value string, found bool) {
	counts := make(map[string]int)
	for _, vote := range votes {
		if counts[vote]++; 2*counts[vote] > voters {
			return vote, true
		}
	}
	return "", false
}

// certificateNames returns the names for the certificate of a new host's server. A name that
// several others have, such as that of a load balancer, cannot belong to one machine.
func (ch *change) certificateNames(h host, role authority.Role) ([]string, error) {
	names := []string{h.Name}
	if h.DNSName != "" && role != authority.Store {
		names = append(names, h.DNSName)
	}

	seen := make(map[string]bool)
	for _, model := range ch.models {
		if !ch.has(model.Name, string(role)) {
			continue
		}
		certificate, err := ch.authority().Certificate(path.Join(model.Name, string(role)))
		if err != nil {
			return nil, err
		}

		for _, name := range certinfo.Hosts(certificate) {
			if seen[name] {
				names = appendNew(names, name)
			}
			seen[name] = true
		}
	}
	return names, nil
}

func appendNew(list []string, element string) []string {
	if slices.Contains(list, element) {
		return list
	}
	return append(list, element)
}
