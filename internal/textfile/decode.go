// Package textfile reads text in the encodings in which editors save it.
package textfile

import (
	"bytes"
	"errors"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode converts a file to UTF-8. Editors on Windows may write UTF-16, and may start either
// encoding with a byte order mark. An error comes with its line.
func Decode(file []byte) (text []byte, line int, err error) {
	text, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), file)
	if err != nil {
		return nil, 1, err
	}
	isUTF16 := len(file) > 0 && file[0] >= 0xfe // a byte of the mark, which UTF-8 never has
	for rest := range bytes.Lines(text) {
		line++
		switch {
		case bytes.IndexByte(rest, 0) >= 0:
			return nil, line, errors.New("is not text, or is UTF-16 without a byte order mark: save the file as UTF-8")
		case !utf8.Valid(rest):
			return nil, line, errors.New("has characters that are not UTF-8: save the file as UTF-8")
		case isUTF16 && bytes.ContainsRune(rest, utf8.RuneError): // the decoder's replacement for half a character
			return nil, line, errors.New("has a damaged character of UTF-16: correct it, or save the file as UTF-8")
		}
	}
	return text, 0, nil
}
