package config

import (
	"bytes"
	"unicode/utf8"
)

// charAt returns the character at a position, which counts bytes from 1; 0 if there is none.
func charAt(text []byte, line, column int) rune {
	lines := bytes.Split(text, []byte("\n"))
	if line < 1 || line > len(lines) || column < 1 || column > len(lines[line-1]) {
		return 0
	}
	char, _ := utf8.DecodeRune(lines[line-1][column-1:])
	return char
}
