package command

import (
	"bytes"
	"encoding/hex"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Readable adapts the result of Printable to the output. In a terminal, text stays readable although
// it has line ends, tabs or invisible characters. ParseBytes decodes both forms to the same bytes.
func (con *Console) Readable(printable string) string {
	digits, isHex := strings.CutPrefix(printable, "hex:")
	if !con.outIsTerminal || !isHex {
		return printable
	}
	b, err := hex.DecodeString(digits)
	if err != nil || !IsText(b) {
		return printable
	}

	text := string(b)
	if escaped := EscapeText(text); escaped != text {
		return "esc:" + escaped
	}
	return Literal(text)
}

// IsText reports whether b is UTF-8 without control characters other than line ends and tabs.
func IsText(b []byte) bool {
	binary := func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\n\r\t", r) }
	return utf8.Valid(b) && !bytes.ContainsFunc(b, binary)
}

// EscapeText writes backslashes and invisible characters as Go's escapes. It keeps all kinds of
// spaces, and the joiners that shape emoji and scripts such as Persian.
func EscapeText(text string) string {
	var escaped strings.Builder
	var previous rune
	for _, r := range text {
		joins := previous > unicode.MaxLatin1 && unicode.Is(unicode.Join_Control, r)
		if joins || unicode.IsGraphic(r) && r != '\\' {
			escaped.WriteRune(r)
		} else {
			escaped.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
		previous = r
	}
	return escaped.String()
}
