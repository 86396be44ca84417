package events

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// describeSettings compares two stored settings.Changes. It works on their JSON, so a new field needs
// no code here.
func (l *Log) describeSettings(before, after []byte) (all []admin.Event) {
	was, is := make(map[string]string), make(map[string]string)
	flatten(was, "", before)
	flatten(is, "", after)
	configured := make(map[string]string)
	for key, value := range l.o.Config.Keys() {
		text, _ := json.Marshal(value) // every setting has a JSON form
		configured[key] = plain(text) + " (configured)"
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(is))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if was[name] != is[name] {
			unset := cmp.Or(configured[name], "unset")
			text := fmt.Sprintf("%s changed from %s to %s", name, cmp.Or(was[name], unset), cmp.Or(is[name], unset))
			all = append(all, admin.Event{Kind: "setting", Text: text})
		}
	}
	return all
}

// flatten adds the values in JSON that are no objects, under their paths with dots.
func flatten(into map[string]string, path string, value json.RawMessage) {
	var fields map[string]json.RawMessage
	if len(value) > 0 && json.Unmarshal(value, &fields) != nil {
		into[strings.TrimPrefix(path, "values.")] = plain(value) // the keys of the configuration need no prefix
		return
	}
	for name, field := range fields {
		if name == strconv.Itoa(settings.AllStores) {
			name = "all"
		}
		flatten(into, strings.TrimPrefix(path+"."+name, "."), field)
	}
}

// plain returns a JSON value, and a string that is not empty without its quotes.
func plain(value json.RawMessage) string {
	var text string
	_ = json.Unmarshal(value, &text) // it stays empty for other types
	return cmp.Or(text, string(value))
}
