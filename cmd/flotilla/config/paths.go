package config

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"unicode"
)

var (
	// pathKey matches the keys that name a file or a directory.
	pathKey = regexp.MustCompile(`(^|[.-])(dir|path|filename)$`)

	// homeDirectory matches a ~ that begins an element of a path. Others are common, as in PROGRA~1.
	homeDirectory = regexp.MustCompile(`(^|[/\\])\s*~`)
)

// backslashAdvice is for a path of Windows in a TOML file.
const backslashAdvice = `between double quotes a backslash begins an escape sequence: put a path in single quotes, as in 'C:\new'`

// PathWarnings describes the paths in a configuration that are allowed, but are probably not what
// the user meant. Each warning begins with the place that set the path.
func (p Places) PathWarnings(target any) []string {
	warnings, keys := []string{}, keysOf(target)
	for _, key := range keys.sorted() {
		if keys[key].Kind() != reflect.String || !pathKey.MatchString(key) || p[key] == "" {
			continue
		}
		path := keys[key].String()
		warn := func(what string) { warnings = append(warnings, fmt.Sprintf("%s: %s: %q %s", p[key], key, path, what)) }
		if homeDirectory.MatchString(path) {
			warn("has a ~, which is not expanded to a home directory: write the full path")
		}
		if i := strings.IndexFunc(path, unicode.IsControl); i >= 0 {
			warn(fmt.Sprintf("has the control character %U; in a file, %s", []rune(path[i:])[0], backslashAdvice))
		}
	}
	return warnings
}
