package settings

import (
	"encoding/json"
	"errors"
	"iter"
	"reflect"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/quantity"
)

// Keys yields each key, as section.name, with a pointer to its value.
func (c *Config) Keys() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for section, fields := range reflect.ValueOf(c).Elem().Fields() {
			for field, value := range fields.Fields() {
				if !yield(section.Tag.Get("toml")+"."+field.Tag.Get("toml"), value.Addr().Interface()) {
					return
				}
			}
		}
	}
}

// find returns the full name of a key and a pointer to its value, nil if there is no such key. As
// in PD, the name may lack its section.
func (c *Config) find(name string) (key string, value any) {
	for key, value := range c.Keys() {
		if key == name || strings.HasSuffix(key, "."+name) {
			return key, value
		}
	}
	return "", nil
}

// parse reads a JSON value into a field of Config. Like PD it also accepts each value as a string,
// and lists as a string with commas.
func parse(raw json.RawMessage, field any) (err error) {
	text := string(raw)
	quoted := json.Unmarshal(raw, &text) == nil
	switch field := field.(type) {
	case *bool:
		if *field, err = strconv.ParseBool(text); err != nil {
			return errors.New("not true or false")
		}
	case *uint64:
		if *field, err = strconv.ParseUint(text, 10, 64); err != nil {
			return errors.New("not a whole number from 0")
		}
	case *string:
		if !quoted {
			return errors.New("not a string")
		}
		*field = text
	case *quantity.Duration:
		return field.UnmarshalText([]byte(text))
	case *[]string:
		*field = nil                                                         // the old list is shared
		if _, err := strconv.ParseUint(text, 10, 64); quoted || err == nil { // some clouds number their zones
			*field = strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
		} else if json.Unmarshal(raw, field) != nil {
			return errors.New(`not a list like ["zone", "host"] or "zone,host"`)
		}
	}
	return nil
}
