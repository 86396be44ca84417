package setup

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/security/authority"
)

// A host has one of two layouts: the file server.toml with a section for each role, or a file for
// each role. The rest of this package names a key as the role's own file does, and lets a section
// find its place.

// section is where a host's folder has the settings of one role.
type section struct {
	role   authority.Role
	file   string
	shared bool // the file is server.toml
}

// memoryKey has no counterpart in the files of separate roles.
var memoryKey = key{"", "memory-limit"}

func (h host) section(role authority.Role) section {
	if h.SeparateRoles {
		return section{role, string(role) + ".toml", false}
	}
	return section{role, serverconfig.File, true}
}

// files returns the names of the host's configuration files. Each is also the name of a command.
func (h host) files() (names []string) {
	for _, role := range h.roles() {
		names = appendNew(names, h.section(role).file)
	}
	return names
}

// ofProcess reports whether server.toml has a key only once, outside the roles' sections.
func ofProcess(k key) bool { return k == memoryKey || k.table == "log" || k.table == "log.file" }

// holds reports whether the section can have a key. The keys of the process count as the store's,
// because every host has a store.
func (s section) holds(k key) bool {
	if s.shared {
		return !ofProcess(k) || s.role == authority.Store
	}
	return k != memoryKey
}

// key returns the name that a key of the role has in the file.
func (s section) key(k key) key {
	if !s.shared || ofProcess(k) {
		return k
	}
	return key{strings.TrimSuffix(string(s.role)+"."+k.table, "."), k.name}
}

// describe names a key for the user.
func (s section) describe(k key) string { return s.key(k).String() + " in " + s.file }

// readSection returns the values of a role in a folder.
func (c cluster) readSection(folder string, s section) (map[key]any, error) {
	all, err := readValues(c.path(folder, s.file))
	if !s.shared {
		return all, err
	}

	own := make(map[key]any)
	for k, value := range all {
		switch first, rest, _ := strings.Cut(k.table, "."); {
		case first == string(s.role):
			own[key{rest, k.name}] = value
		case ofProcess(k) && s.holds(k):
			own[k] = value
		}
	}
	return own, err
}

var (
	tableHeader = regexp.MustCompile(`(?m)^\[`)
	title       = regexp.MustCompile(`^#.*\n\n`)
)

// configuration is the text of a host's configuration files, by name.
type configuration map[string]document

// newConfiguration returns the files as the templates write them. The templates of the roles serve
// both layouts.
func newConfiguration(v values) (configuration, error) {
	files := make(configuration)
	for _, role := range v.roles() {
		text, err := render(string(role)+".toml", v)
		if err != nil {
			return nil, err
		}

		s := v.section(role)
		if !s.shared {
			files[s.file] = text
			continue
		}
		if files[s.file] == nil {
			if files[s.file], err = render(s.file, v); err != nil {
				return nil, err
			}
		}

		text = tableHeader.ReplaceAll(title.ReplaceAll(text, nil), fmt.Appendf(nil, "[%s.", role))
		if text[0] != '[' {
			text = fmt.Appendf(nil, "[%s]\n%s", role, text)
		}
		files[s.file] = fmt.Appendf(files[s.file], "\n%s", text)
	}
	return files, nil
}

// set gives a key of a role a value, which is already encoded.
func (files configuration) set(s section, k key, value string) {
	files[s.file] = files[s.file].set(s.key(k), value)
}

func (c cluster) writeConfiguration(h host, files configuration) error {
	for name, text := range files {
		if err := atomicfile.Write(c.path(h.Name, name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func sortedKeys[V any](values map[key]V) []key {
	return slices.SortedFunc(maps.Keys(values), func(a, b key) int { return strings.Compare(a.String(), b.String()) })
}
