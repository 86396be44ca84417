package tabular

import (
	"bufio"
	"bytes"
	"io"
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/flotillakv/flotilla/internal/textfile"
)

const (
	utf8Name = "utf-8"
	bom      = "\ufeff"

	readBytes = 64 << 10 // in one call, because the decoder asks for only 4 KiB
)

// sampleBytes is the beginning of a file in which the header must lie. Fuzzing lowers it.
var sampleBytes = 1 << 20

var encodings = map[string]encoding.Encoding{
	utf8Name:       nil,
	"utf-16le":     unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
	"utf-16be":     unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	"windows-1250": charmap.Windows1250,
	"windows-1251": charmap.Windows1251,
	"windows-1252": charmap.Windows1252,
	"iso-8859-1":   charmap.ISO8859_1,
	"macintosh":    charmap.Macintosh,
}

// Encodings lists the values of [Options.Encoding].
func Encodings() string { return strings.Join(slices.Sorted(maps.Keys(encodings)), ", ") }

const saveAsCSV = `save the sheet as "CSV UTF-8"`

// errNotText is the error for a file with NUL bytes, such as a workbook or an archive.
var errNotText = &BadFile{
	Reason: "the file has NUL bytes, so it is not CSV or JSON lines in UTF-8",
	Try:    `save the file as UTF-8 (a sheet as "CSV UTF-8"), unpack it, or name its encoding, such as --encoding utf-16le`,
}

// decode returns the text of a file in UTF-8 without a byte order mark, and its encoding. A mark
// overrides the given encoding. Invalid UTF-8 stays as it is, so that a row can be named for it.
func decode(file io.Reader, given string) (*bufio.Reader, string, error) {
	decoder := textfile.NewDecoder()
	in := bufio.NewReaderSize(transform.NewReader(bufio.NewReaderSize(file, readBytes), decoder), sampleBytes)
	if _, err := peek(in, 1); err != nil { // lets the decoder see the beginning
		return nil, "", err
	}

	switch {
	case decoder.Converted:
		return in, "utf-16", nil
	case decoder.Marked || encodings[given] == nil:
		return in, utf8Name, nil
	}
	return bufio.NewReaderSize(encodings[given].NewDecoder().Reader(in), sampleBytes), given, nil
}

// checkIsText rejects a file whose first line has a NUL byte. Otherwise --columns and --skip-bad
// could import those pieces of a binary file that happen to look like rows.
func checkIsText(sample []byte) error {
	if i := bytes.IndexAny(sample, "\x00\r\n"); i >= 0 && sample[i] == 0 {
		return errNotText
	}
	return nil
}

// peek returns up to n bytes, and an error only if reading fails.
func peek(in *bufio.Reader, n int) ([]byte, error) {
	head, err := in.Peek(n)
	if err == io.EOF {
		err = nil
	}
	return head, err
}
