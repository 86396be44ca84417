package keptcatalog

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
)

const head = "flotilla catalog, format 1\n"

// encodeFile returns the file that kv/node/FORMAT.md describes.
func encodeFile(body []byte) []byte {
	text := fmt.Appendf(nil, head+"%s\n", body)
	return fmt.Appendf(text, "crc32c %08x\n", crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)))
}

func decodeFile(text []byte) (body []byte, err error) {
	if end := len(text) - len("\ncrc32c 00000000\n"); end > len(head) {
		body = text[len(head):end]
	}
	if !bytes.Equal(encodeFile(body), text) {
		return nil, errors.New("it is damaged, or of another release")
	}
	return body, nil
}
