package config

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// set reads text as a value of the field.
func set(field reflect.Value, text string) error {
	if u, ok := field.Addr().Interface().(encoding.TextUnmarshaler); ok {
		if err := u.UnmarshalText([]byte(text)); err != nil {
			return fmt.Errorf("%q: %w", text, err)
		}
		return nil
	}
	switch field.Kind() {
	case reflect.String:
		field.SetString(text)
	case reflect.Bool:
		v, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("%q is not true or false", text)
		}
		field.SetBool(v)
	case reflect.Int, reflect.Int64:
		v, err := strconv.ParseInt(text, 10, field.Type().Bits())
		if err != nil {
			return fmt.Errorf("%q is not a whole number", text)
		}
		field.SetInt(v)
	case reflect.Uint, reflect.Uint64:
		v, err := strconv.ParseUint(text, 10, field.Type().Bits())
		if err != nil {
			return fmt.Errorf("%q is not a whole number of 0 or more", text)
		}
		field.SetUint(v)
	case reflect.Float64:
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return fmt.Errorf("%q is not a number", text)
		}
		field.SetFloat(v)
	case reflect.Slice:
		return setList(field, text)
	case reflect.Map:
		return setPairs(field, text)
	default:
		return errors.New("cannot be set here, only in a file")
	}
	return nil
}

// setList parses a comma-separated list of strings. It may be in brackets as in a file, also after a
// shell has removed its quotes; brackets around a colon are those of an IPv6 address.
func setList(field reflect.Value, text string) error {
	if field.Type().Elem().Kind() != reflect.String {
		return errors.New("cannot be set here, only in a file")
	}
	if text = strings.TrimSpace(text); strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		var file struct{ List []any }
		if toml.Unmarshal([]byte("List = "+text), &file) == nil {
			return setTexts(field, file.List)
		}
		if !strings.Contains(text, ":") {
			text = text[1 : len(text)-1]
		}
	}
	list := []string{}
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			list = append(list, part)
		}
	}
	field.Set(reflect.ValueOf(list))
	return nil
}

// setPairs parses comma-separated pairs of strings into a table, the only supported kind of map.
func setPairs(field reflect.Value, text string) error {
	table := map[string]string{}
	for part := range strings.SplitSeq(text, ",") {
		name, value, found := strings.Cut(part, "=")
		name = strings.TrimSpace(name)
		switch _, twice := table[name]; {
		case twice:
			return fmt.Errorf("%q is given twice", name)
		case found:
			table[name] = strings.TrimSpace(value)
		case name != "":
			return fmt.Errorf("%q is not name=value", name)
		}
	}
	field.Set(reflect.ValueOf(table))
	return nil
}

// setTable assigns a decoded TOML table of strings.
func setTable(field reflect.Value, value any) error {
	values, ok := value.(map[string]any)
	if !ok {
		return fmt.Errorf(`%v is not a table, such as { name = "value" }`, value)
	}
	table := map[string]string{}
	for _, name := range sortedKeys(values) {
		switch v := values[name].(type) {
		case string:
			table[name] = v
		case map[string]any:
			return fmt.Errorf("%s: a name with a dot must be in quotes", name)
		default:
			return fmt.Errorf("%s: %v must be in quotes", name, v)
		}
	}
	field.Set(reflect.ValueOf(table))
	return nil
}

// setValue assigns a decoded TOML value to a field.
func setValue(field reflect.Value, value any) error {
	if field.Kind() == reflect.Map {
		return setTable(field, value)
	}
	_, parses := field.Addr().Interface().(encoding.TextUnmarshaler)
	wantsText := parses || field.Kind() == reflect.String
	switch v := value.(type) {
	case []any:
		return setTexts(field, v)
	case string:
		switch err := set(field, v); {
		case field.Kind() == reflect.Slice:
			return fmt.Errorf("%q must be in brackets, as a list", v)
		case err != nil || wantsText:
			return err
		}
		return fmt.Errorf("%q must not be in quotes", v)
	case int64, float64, bool:
		if wantsText && !parses || field.Kind() == reflect.Slice {
			return fmt.Errorf("%v must be in quotes", v)
		}
		return set(field, fmt.Sprint(v))
	}
	return errors.New("takes one value, not a section or a date")
}

// setTexts assigns a list of strings, the only supported kind of list.
func setTexts(field reflect.Value, values []any) error {
	if field.Kind() != reflect.Slice {
		return errors.New("takes one value, not a list")
	}
	list := make([]string, len(values))
	for i, v := range values {
		text, ok := v.(string)
		if !ok {
			return fmt.Errorf("%v must be in quotes", v)
		}
		list[i] = text
	}
	field.Set(reflect.ValueOf(list))
	return nil
}
