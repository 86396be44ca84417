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
)

const (
	utf8Name = "utf-8"
	bom      = "\ufeff"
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

// otherFiles are the kinds of file that users give by mistake, by their first bytes.
var otherFiles = []struct{ magic, what, try string }{
	{"PK\x03\x04", "a workbook (.xlsx, .ods) or a ZIP archive", saveAsCSV + ", or unpack the archive"},
	{"\xd0\xcf\x11\xe0", "an Excel workbook (.xls)", saveAsCSV},
	{"<?xml", "XML", saveAsCSV},
	{"\x1f\x8b", "compressed with gzip", "gzip -dc FILE | flotilla kv import -"},
	{"\x28\xb5\x2f\xfd", "compressed with zstd", "zstd -dc FILE | flotilla kv import -"},
	{"\xfd7zXZ", "compressed with xz", "xz -dc FILE | flotilla kv import -"},
	{"\xff\xfe\x00\x00", "in UTF-32", "iconv -f UTF-32 -t UTF-8 FILE | flotilla kv import -"},
	{"\x00\x00\xfe\xff", "in UTF-32", "iconv -f UTF-32 -t UTF-8 FILE | flotilla kv import -"},
}

// decode returns the text of a file in UTF-8 without a byte order mark, and its encoding. It leaves
// invalid UTF-8 as it is, so that a row can be named for it.
func decode(file io.Reader, given string) (*bufio.Reader, string, error) {
	in := bufio.NewReaderSize(file, sampleBytes)
	head, err := peek(in, 512)
	if err != nil {
		return nil, "", err
	}
	for _, other := range otherFiles {
		if bytes.HasPrefix(head, []byte(other.magic)) {
			return nil, "", &BadFile{Reason: "the file is " + other.what + ", not CSV or JSON lines", Try: other.try}
		}
	}
	name := encodingOf(head, given)
	if name != utf8Name {
		in = bufio.NewReaderSize(encodings[name].NewDecoder().Reader(in), sampleBytes)
	}
	if head, err = peek(in, len(bom)); string(head) == bom {
		_, err = in.Discard(len(bom))
	}
	return in, name, err
}

// encodingOf trusts a byte order mark most, and then the user. UTF-16 without a mark shows in the
// zero bytes of its ASCII characters, which all lie at even or all at odd offsets.
func encodingOf(head []byte, given string) string {
	var zeros [2]int
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}
	switch {
	case bytes.HasPrefix(head, []byte(bom)):
		return utf8Name
	case bytes.HasPrefix(head, []byte("\xff\xfe")):
		return "utf-16le"
	case bytes.HasPrefix(head, []byte("\xfe\xff")):
		return "utf-16be"
	case given != "":
		return given
	case zeros[1] > 3+4*zeros[0]:
		return "utf-16le"
	case zeros[0] > 3+4*zeros[1]:
		return "utf-16be"
	}
	return utf8Name
}

// peek returns up to n bytes, and an error only if reading fails.
func peek(in *bufio.Reader, n int) ([]byte, error) {
	head, err := in.Peek(n)
	if err == io.EOF {
		err = nil
	}
	return head, err
}
