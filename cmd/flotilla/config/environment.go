package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/phrase"
)

const variablePrefix = "FLOTILLA_"

// EnvName returns the environment variable of a key.
func EnvName(path string) string {
	return variablePrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(path))
}

func (a *application) environment(environ []string, aliases map[string]string, newer []string) {
	given := make(map[string]string)
	for _, entry := range environ {
		if name, text, _ := strings.Cut(entry, "="); strings.HasPrefix(name, variablePrefix) {
			given[name] = text
		}
	}
	for _, alias := range sortedKeys(aliases) {
		if text := given[alias]; text != "" {
			a.set(phrase.Variable+" "+alias, aliases[alias], text)
		}
		delete(given, alias)
	}
	for _, path := range a.keys.sorted() {
		if text, ok := given[EnvName(path)]; ok {
			a.set(phrase.Variable+" "+EnvName(path), path, text)
		}
	}
	for _, name := range sortedKeys(given) {
		if meant := a.keys.meantBy(name, newer); meant != "" {
			if _, both := given[meant]; !both {
				a.refuse("environment variable "+name, fmt.Sprintf("no key has this name; the nearest variable is %s", meant))
			}
		}
	}
}

// meantBy returns the variable of which name is probably a misspelling: a letter or two differ, or
// the section is missing. It returns "" for other names with our prefix, because machines use them
// for versions, directories, services and the other role.
func (k keys) meantBy(name string, newer []string) string {
	best, limit := "", (len(name)-len(variablePrefix))/4+1
	for _, path := range k.sorted() {
		variable := EnvName(path)
		if variable == name {
			return ""
		}
		if slices.Contains(newer, path) {
			continue
		}
		d := distance(name, variable)
		if EnvName(lastWord(path)) == name {
			d = 0
		}
		if d < limit {
			best, limit = variable, d
		}
	}
	return best
}
