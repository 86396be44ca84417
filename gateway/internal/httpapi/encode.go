package httpapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"io"
	"strconv"
	"unicode"
	"unicode/utf8"
)

const jsonType = "application/json"

// An encoder writes JSON as a stream, so that a large response is not in memory twice. It does
// nothing after its first error.
type encoder struct {
	out *jsontext.Encoder
	err error
}

// encode writes an object as one line. It escapes U+2028 and U+2029, at which some readers split lines.
func encode(w io.Writer, members func(*encoder)) error {
	e := encoder{out: jsontext.NewEncoder(w, jsontext.EscapeForJS(true))}
	e.write(jsontext.BeginObject)
	members(&e)
	e.write(jsontext.EndObject)
	return e.err
}

func (e *encoder) write(tokens ...jsontext.Token) {
	for _, t := range tokens {
		if e.err == nil {
			e.err = e.out.WriteToken(t)
		}
	}
}

// text writes a member, unless it is empty.
func (e *encoder) text(name, text string) {
	if text != "" {
		e.write(jsontext.String(name), jsontext.String(text))
	}
}

func (e *encoder) flag(name string, value bool) { e.write(jsontext.String(name), jsontext.Bool(value)) }

func (e *encoder) number(name string, n uint64) { e.write(jsontext.String(name), jsontext.Uint(n)) }

// commit writes the time of a commit, if there was one. JavaScript would round a number.
func (e *encoder) commit(ts uint64) {
	if ts != 0 {
		e.text("commit_ts", strconv.FormatUint(ts, 10))
	}
}

// expiry writes when a key expires, if it does.
func (e *encoder) expiry(ttlSeconds uint64, deadline string) {
	if deadline != "" {
		e.number("ttl_seconds", ttlSeconds)
		e.text("deadline", deadline)
	}
}

// data writes a key or a value, even an empty one.
func (e *encoder) data(name string, data []byte) {
	if utf8.Valid(data) && !bytes.ContainsFunc(data, marksBinary) {
		e.write(jsontext.String(name), jsontext.String(string(data)))
		return
	}
	e.write(jsontext.String(name), jsontext.BeginObject)
	e.text("base64", base64.StdEncoding.EncodeToString(data))
	e.write(jsontext.EndObject)
}

// marksBinary reports whether text does not have a character. Its escape would take six bytes.
func marksBinary(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r' }

// list writes an array of n objects.
func (e *encoder) list(name string, n int, members func(i int)) {
	e.write(jsontext.String(name), jsontext.BeginArray)
	for i := range n {
		e.write(jsontext.BeginObject)
		members(i)
		e.write(jsontext.EndObject)
	}
	e.write(jsontext.EndArray)
}
