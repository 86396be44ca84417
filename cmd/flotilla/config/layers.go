package config

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
)

// Error is an invalid setting and its origin.
type Error struct {
	Where   string // file:line, or the name of a variable or flag
	Key     string // empty if the error concerns no key
	What    string
	Unknown bool // there is no such key
}

func (e *Error) Error() string { return e.Where + ": " + e.What }

// Code returns "invalid_config".
func (e *Error) Code() string { return errcode.InvalidConfig }

// Errors lists all errors in the order of the layers. It prints one per line.
type Errors []error

func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, err := range e {
		lines[i] = err.Error()
	}
	return strings.Join(lines, "\n")
}

func (e Errors) Unwrap() []error { return e }

// Layers are the sources that override the defaults.
type Layers struct {
	File    string            // path of a TOML file, empty for none
	Environ []string          // in the format of os.Environ
	Aliases map[string]string // additional variables and their keys; a key's own variable overrides them
	Flags   []Flag            // in order
	Sets    []Flag            // flags that take any key, with the key as typed; applied after Flags
}

// Flag is a key that a command-line flag has set.
type Flag struct{ Name, Key, Value string }

// Places maps each key and section to the place that last set it: "file:line", or the name of a
// variable or flag. Keys that keep their default are absent.
type Places map[string]string

// Within returns the places of a section's keys, without the name of the section.
func (p Places) Within(section string) Places {
	within := make(Places)
	for key, place := range p {
		if rest, found := strings.CutPrefix(key, section+"."); found {
			within[rest] = place
		}
	}
	return within
}

// Apply fills target, a pointer to a configuration that holds its defaults. Any error is of type
// Errors. Valid settings are applied despite errors. The places are nil if the file could not be
// read.
func (l Layers) Apply(target any) (Places, error) {
	a := application{keys: keysOf(target), places: make(Places), read: l.File == ""}
	if l.File != "" {
		a.file(l.File)
	}
	a.environment(l.Environ, l.Aliases)
	for _, f := range slices.Concat(l.Flags, l.Sets) {
		a.set(phrase.Flag+" --"+f.Name, f.Key, f.Value)
	}
	if !a.read {
		a.places = nil
	}
	if len(a.errs) > 0 {
		return a.places, a.errs
	}
	return a.places, nil
}

// application is a configuration that is being filled.
type application struct {
	keys   keys
	places Places
	errs   Errors
	read   bool // the file was read, or there is none
}

func (a *application) refuse(where, what string) {
	a.errs = append(a.errs, &Error{Where: where, What: what})
}

// set parses text and assigns it to a key.
func (a *application) set(where, key, text string) {
	field, known := a.keys[key]
	if !known {
		a.errs = append(a.errs, &Error{Where: where, Key: key, What: unknownText(key, a.keys), Unknown: true})
		return
	}
	if err := set(field, text); err != nil {
		a.errs = append(a.errs, &Error{Where: where, Key: key, What: key + ": " + err.Error()})
		return
	}
	a.places[key] = where
	if i := strings.LastIndexByte(key, '.'); i > 0 {
		a.places[key[:i]] = where
	}
}

// Print returns the configuration as a TOML file with every key.
func Print(target any) ([]byte, error) {
	var b bytes.Buffer
	e := toml.NewEncoder(&b)
	e.SetIndentTables(false)
	if err := e.Encode(printable(reflect.Indirect(reflect.ValueOf(target)), "").Interface()); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// printable returns a copy of a struct without one section, and without those that its tags omit.
func printable(v reflect.Value, omitted string) reflect.Value {
	var fields []reflect.StructField
	var values []reflect.Value
	for field, value := range v.Fields() {
		if !field.IsExported() || omitted != "" && field.Tag.Get("toml") == omitted {
			continue
		}
		if inner := field.Tag.Get(withoutTag); inner != "" {
			value = printable(value, inner)
		}
		fields = append(fields, reflect.StructField{Name: field.Name, Type: value.Type(), Tag: field.Tag})
		values = append(values, value)
	}

	result := reflect.New(reflect.StructOf(fields)).Elem()
	for i, value := range values {
		result.Field(i).Set(value)
	}
	return result
}

// sortedKeys returns a map's keys sorted, for a stable order of errors.
func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
