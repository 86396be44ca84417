package keptcatalog

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/kv/internal/textsum"
)

const head = "flotilla catalog, format 1\n"

// encodeFile returns the file that kv/node/FORMAT.md describes.
func encodeFile(body []byte) []byte { return textsum.Append(fmt.Appendf(nil, head+"%s\n", body)) }

func decodeFile(text []byte) ([]byte, error) {
	lines, intact := textsum.Cut(text)
	body, known := bytes.CutPrefix(lines, []byte(head))
	if !intact || !known {
		return nil, errors.New("it is damaged, or of another release")
	}
	return bytes.TrimSuffix(body, []byte("\n")), nil
}
