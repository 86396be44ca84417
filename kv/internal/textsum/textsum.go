package textsum

import (
	"fmt"
	"hash/crc32"
)

// Append appends the line with the checksum of body.
func Append(body []byte) []byte { return append(body, lineOf(body)...) }

// Cut returns text without its last line, and reports whether that line is its checksum.
func Cut(text []byte) (body []byte, ok bool) {
	end := len(text) - len(lineOf(nil))
	if end < 0 || string(text[end:]) != lineOf(text[:end]) {
		return nil, false
	}
	return text[:end], true
}

func lineOf(body []byte) string {
	return fmt.Sprintf("crc32c %08x\n", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}
