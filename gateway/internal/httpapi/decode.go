package httpapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// A decoder reads a request token by token, so that it stops at the first element too many. It uses
// jsontext, because encoding/json silently replaces lone surrogates and invalid UTF-8.
type decoder struct {
	*jsontext.Decoder
	elements int // operations and conditions so far
}

var errTooMany = core.TooLarge("the request has more than %d operations and conditions: split it", core.MaxOperations)

// decode fills fields from a body, which must be one JSON object.
func decode(body []byte, fs fields) error {
	body = bytes.TrimPrefix(body, []byte("\uFEFF"))
	switch {
	case len(bytes.TrimSpace(body)) == 0:
		return core.Invalid("the body is empty: send a JSON object")
	case !utf8.Valid(body):
		return core.Invalid(`the body is not valid UTF-8: send text in UTF-8, and other bytes as {"base64": "..."}`)
	}
	d := decoder{Decoder: jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true))} // claim finds them
	if err := d.object(fs); err != nil {
		return d.explain(err)
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return core.Invalid("the body continues after its JSON object: send one object in each request")
	}
	return nil
}

// explain adds the place at which the decoder has stopped.
func (d *decoder) explain(err error) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return core.Invalid("the body is not valid JSON at offset %d: %v; send a JSON object in UTF-8", syntax.ByteOffset, syntax.Err)
	}
	switch place := string(d.StackPointer()); {
	case errors.Is(err, errTooMany):
		return err
	case place == "":
		return core.Invalid("the body %v", err)
	default:
		return core.Invalid("the field %.96q %v", place[1:], err)
	}
}

// token reads a token of one of the kinds, each of which is named by its first character.
func (d *decoder) token(kinds, description string) (jsontext.Token, error) {
	t, err := d.ReadToken()
	if err == nil && !strings.ContainsRune(kinds, rune(t.Kind())) {
		err = fmt.Errorf("must be %s", description)
	}
	return t, err
}

func (d *decoder) object(fs fields, required ...string) error {
	if _, err := d.token("{", "a JSON object"); err != nil {
		return err
	}
	for {
		name, err := d.ReadToken()
		if err != nil {
			return err
		}
		if name.Kind() == '}' {
			break
		}
		into, err := fs.claim(name.String())
		if err != nil {
			return err
		}
		if err := d.value(into); err != nil {
			return err
		}
	}
	for _, name := range required {
		if fs.count(name) == 0 {
			return fmt.Errorf("needs the field %s", name)
		}
	}
	return nil
}

func (d *decoder) value(into any) (err error) {
	var t jsontext.Token
	switch into := into.(type) {
	case *string:
		t, err = d.token(`"`, "a string")
		*into = t.String()
	case *bool:
		t, err = d.token("tf", "true or false")
		*into = t.Kind() == 't'
	case *uint64:
		if t, err = d.token("0", "a number"); err == nil {
			err = setNumber(into, t.String())
		}
	case *int64:
		if t, err = d.token("0", "a number"); err == nil {
			err = setSigned(into, t.String())
		}
	case *[]byte:
		*into, err = d.data()
	case *[]*gatewaypb.Operation:
		*into, err = decodeList(d, d.operation)
	case *[]*gatewaypb.Condition:
		*into, err = decodeList(d, d.condition)
	}
	return err
}

// data reads a key or a value.
func (d *decoder) data() ([]byte, error) {
	if d.PeekKind() != '{' {
		t, err := d.token(`"`, `a string, or {"base64": "..."}`)
		return []byte(t.String()), err
	}
	var text string
	if err := d.object(fields{bind("base64", &text)}, "base64"); err != nil {
		return nil, fmt.Errorf("%w (to store JSON, send it as a string)", err)
	}
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("must be standard base64 with padding: %w", err)
	}
	return data, nil
}

func decodeList[T any](d *decoder, element func() (T, error)) (list []T, err error) {
	if t, err := d.token("[n", "an array"); err != nil || t.Kind() == 'n' { // Go writes an empty slice as null
		return nil, err
	}
	for d.PeekKind() != ']' {
		next, err := element()
		if err != nil {
			return nil, err
		}
		if d.elements++; d.elements > core.MaxOperations {
			return nil, errTooMany
		}
		list = append(list, next)
	}
	_, err = d.ReadToken()
	return list, err
}
