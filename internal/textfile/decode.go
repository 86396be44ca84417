// Package textfile reads text in the encodings in which editors save it.
package textfile

import (
	"bytes"
	"errors"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decoder is [unicode.BOMOverride]: it drops a byte order mark, and converts UTF-16 that has one to
// UTF-8. All other bytes pass unchanged, even if they are not valid UTF-8.
//
// The conversion replaces a damaged character with U+FFFD, and reports no error. A file in UTF-8
// may contain U+FFFD on purpose, so a Decoder remembers what it has done to the text.
type Decoder struct {
	transform.Transformer

	Marked    bool // whether the text began with a byte order mark
	Converted bool // whether more than the mark was changed
}

// NewDecoder returns a decoder for one file.
func NewDecoder() *Decoder { return &Decoder{Transformer: unicode.BOMOverride(transform.Nop)} }

// Transform implements [transform.Transformer].
func (d *Decoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	d.Marked = d.Marked || !bytes.Equal(src[:nSrc], dst[:nDst])
	d.Converted = d.Converted || !bytes.HasSuffix(src[:nSrc], dst[:nDst])
	return nDst, nSrc, err
}

// Check returns an error if a decoded line cannot be what the user has written.
func (d *Decoder) Check(line []byte) error {
	switch {
	case !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0:
		return errors.New("has characters that are not UTF-8 text: save the file as UTF-8")
	case d.Converted && bytes.ContainsRune(line, utf8.RuneError):
		return errors.New("has a damaged character: correct it, or save the file as UTF-8")
	}
	return nil
}

// Decode converts a whole file to UTF-8, and checks it. An error comes with its line.
func Decode(file []byte) (text []byte, line int, err error) {
	d := NewDecoder()
	text, _, err = transform.Bytes(d, file)
	if err != nil {
		return nil, 1, err
	}

	for content := range bytes.Lines(text) {
		line++
		if err := d.Check(content); err != nil {
			return nil, line, err
		}
	}
	return text, 0, nil
}
