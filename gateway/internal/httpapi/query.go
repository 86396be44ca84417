package httpapi

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

// A field is a query parameter or a member of a JSON object, with the place for its value.
type field struct {
	name  string
	into  any
	given bool
}

type fields []field

func bind(name string, into any) field { return field{name: name, into: into} }

// scope returns the fields that every route has, followed by more.
func scope(keyspace *string, txn *bool, more ...field) fields {
	return append(fields{bind("keyspace", keyspace), bind("txn", txn)}, more...)
}

// claim returns the place for a field's value, but only once.
func (fs fields) claim(name string) (any, error) {
	for i, f := range fs {
		if f.name != name {
			continue
		}
		if f.given {
			return nil, errors.New("is given twice")
		}
		fs[i].given = true
		return f.into, nil
	}
	names := make([]string, len(fs))
	for i, f := range fs {
		names[i] = f.name
	}
	return nil, fmt.Errorf("is unknown: use %s", strings.Join(names, ", "))
}

// count returns how many of the named fields were given.
func (fs fields) count(names ...string) (n int) {
	for _, f := range fs {
		if f.given && slices.Contains(names, f.name) {
			n++
		}
	}
	return n
}

// parseQuery fills fields from a query string. Unlike url.ParseQuery, it takes a semicolon as text.
func parseQuery(query string, fs fields) error {
	for parameter := range strings.SplitSeq(query, "&") {
		if parameter == "" {
			continue
		}
		name, value, _ := strings.Cut(parameter, "=")
		if plain, err := url.QueryUnescape(name); err == nil {
			name = plain
		}
		into, err := fs.claim(name)
		if err == nil {
			err = setParameter(into, value)
		}
		if err != nil {
			return core.Invalid("the parameter %.64q %v", name, err)
		}
	}
	return nil
}

func setParameter(into any, escaped string) error {
	text, err := url.QueryUnescape(escaped)
	if err != nil {
		return errors.New("has a % without two hexadecimal digits: write a percent sign as %25")
	}
	switch into := into.(type) {
	case *[]byte:
		*into = []byte(text)
	case *string:
		if *into = text; !utf8.ValidString(text) {
			return errors.New("must be UTF-8")
		}
	case *bool:
		if *into, err = strconv.ParseBool(text); err != nil {
			return errors.New("must be true or false")
		}
	case *uint32:
		return setNumber(into, text)
	case *uint64:
		return setNumber(into, text)
	case *int64:
		return setSigned(into, text)
	}
	return nil
}

func setSigned(into *int64, text string) (err error) {
	if *into, err = strconv.ParseInt(text, 10, 64); err != nil {
		return errors.New("must be a whole number that fits in 64 bits, such as 5 or -1")
	}
	return nil
}

func setNumber[N uint32 | uint64](into *N, text string) error {
	n, err := strconv.ParseUint(text, 10, 64)
	switch *into = N(n); {
	case errors.Is(err, strconv.ErrRange), uint64(*into) != n:
		return errors.New("is too large")
	case err != nil:
		return errors.New("must be a whole number, such as 60")
	}
	return nil
}
