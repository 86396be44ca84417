package display

import (
	"fmt"
	"strings"
	"unicode"
)

// maxLineRunes is the length to which Line cuts a text.
const maxLineRunes = 1024

// Line keeps a text that a client has sent small, and harmless on a terminal.
func Line(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, fmt.Sprintf("%.*s", maxLineRunes, text))
}
