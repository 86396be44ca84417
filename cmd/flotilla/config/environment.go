package config

import (
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/internal/phrase"
)

const variablePrefix = "FLOTILLA_"

// EnvName returns the environment variable of a key.
func EnvName(path string) string {
	return variablePrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(path))
}

// ourVariables returns the variables that have our prefix, with their values.
func ourVariables(environ []string) map[string]string {
	given := make(map[string]string)
	for _, entry := range environ {
		if name, text, _ := strings.Cut(entry, "="); strings.HasPrefix(name, variablePrefix) {
			given[name] = text
		}
	}
	return given
}

func (a *application) environment(environ []string, aliases map[string]string) {
	given := ourVariables(environ)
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
}

// VariableWarnings describes the variables that are probably misspelled. They are no errors,
// because such a variable may belong to another program, or to a key of another release.
func (l Layers) VariableWarnings(target any) (warnings []string) {
	keys, given := keysOf(target), ourVariables(l.Environ)
	for _, name := range sortedKeys(given) {
		meant := keys.meantBy(name)
		if _, both := given[meant]; meant != "" && !both && l.Aliases[name] == "" {
			warnings = append(warnings, fmt.Sprintf(
				"environment variable %s is ignored, because no key has this name; the nearest variable is %s", name, meant))
		}
	}
	return warnings
}

// meantBy returns the variable of which name is probably a misspelling: a letter or two differ, or
// the section is missing. It returns "" for other names with our prefix, because machines use them
// for versions, directories, services and the other role.
func (k keys) meantBy(name string) string {
	best, limit := "", (len(name)-len(variablePrefix))/4+1
	for _, path := range k.sorted() {
		variable := EnvName(path)
		if variable == name {
			return ""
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
