package config

import (
	"encoding"
	"fmt"
	"maps"
	"reflect"
	"strings"
)

// keys are the leaves of a configuration by dotted path.
type keys map[string]reflect.Value

// withoutTag names a section that a section at the top of a configuration lacks, although its type has it.
const withoutTag = "without"

var textType = reflect.TypeFor[encoding.TextUnmarshaler]()

// keysOf returns the keys of the struct that target points to.
func keysOf(target any) keys {
	k := make(keys)
	k.add("", reflect.ValueOf(target).Elem())
	return k
}

func (k keys) add(prefix string, v reflect.Value) {
	for i := range v.NumField() {
		tag, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("toml"), ",")
		if tag == "" || tag == "-" {
			continue
		}
		path, field := prefix+tag, v.Field(i)
		if field.Kind() == reflect.Struct && !field.Addr().Type().Implements(textType) {
			k.add(path+".", field)
			if omitted := v.Type().Field(i).Tag.Get(withoutTag); omitted != "" {
				maps.DeleteFunc(k, func(key string, _ reflect.Value) bool { return strings.HasPrefix(key, path+"."+omitted+".") })
			}
			continue
		}
		k[path] = field
	}
}

func (k keys) sorted() []string { return sortedKeys(k) }

// withSections returns the keys and the sections that hold them.
func (k keys) withSections() []string {
	all := k.sorted()
	seen := make(map[string]bool)
	for _, path := range all {
		for i := strings.LastIndexByte(path, '.'); i > 0; i = strings.LastIndexByte(path[:i], '.') {
			if section := path[:i]; !seen[section] {
				seen[section] = true
				all = append(all, section)
			}
		}
	}
	return all
}

func (k keys) isSection(path string) bool {
	for key := range k {
		if strings.HasPrefix(key, path+".") {
			return true
		}
	}
	return false
}

func unknownText(key string, k keys) string {
	text := fmt.Sprintf("unknown key %q", key)
	if near := k.nearest(key); near != "" {
		text += fmt.Sprintf("; the nearest known key is %q", near)
	}
	return text
}

// nearest returns the most similar key or section, or "" if none is close. A key with the right
// name in the wrong section counts as close.
func (k keys) nearest(unknown string) string {
	best, limit := "", max(2, len(unknown)/3)+1
	for _, path := range k.withSections() {
		d := distance(unknown, path)
		if lastWord(path) == lastWord(unknown) {
			d = min(d, 1)
		}
		if d < limit {
			best, limit = path, d
		}
	}
	return best
}

func lastWord(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }

// distance returns the Levenshtein distance.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
