package tabular

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/bulk"
)

func written(t testing.TB, o WriterOptions, rows []bulk.Row) []byte {
	var file bytes.Buffer
	w := NewWriter(command.Escaped(&file), o) // as on standard output
	for _, row := range rows {
		require.NoError(t, w.Write(row))
	}
	require.NoError(t, w.Flush())
	return file.Bytes()
}

// awkward are texts that CSV, JSON, a terminal or a spreadsheet could change. After a change here, save
// the samples again (spreadsheet_test.go).
var awkward = []string{
	"plain", "Zoë 東京 👩‍🎨", "a,b", "a;b", "a|b", `"`, `"a"`, `a"b`, `a\"b`, "\\\"\n", "'a", "\r", "a\nb", "a\r\nb", "\t", "\x00", "a\x00b", "\x1a", "\x7f\u0085\u202e",
	"\xff\xfe", "Zo\xeb", "\ufffd", bom, bom + "a", " ", " a", "a ", "a  b", "\u00a0", "hex:", "hex:61", "hex:zz", "text:x", "b64:!", `esc:\`, "key", "value", "sep=;",
	"=1+1", "+1", "-1", "-a", "@a", "a;=1+1", "{=1+1}", `="007"`, "0", "42", "007", "1.50", "1,5", "1,000", "1e5", "1E+15", ".5", "12345678901", "1234567890123456789", "５",
	"50%", "$5", "5 €", "USD 5", "(5)", "1/2", "1 1/2", "1-2", "12:30", "1:30 PM", "2027-01-31", "2027-01-31T09:30:00", "31.01.2027", "Jan 5", "MARCH1", "Sept-2", "May 2027", "Mai 5",
	"true", "FALSE", "wahr", "#REF!", "#N/A", "Err:502", "###", `{"a":1}`, "[1,2]", "/a/b", "user:1", "NaN", "Total",
}

func awkwardRows() (rows []bulk.Row) {
	for i, text := range awkward {
		rows = append(rows, bulk.Row{Key: []byte(text), Value: []byte(text), Expires: int64(i%2) * 1_800_003_600})
	}
	return append(rows, pairs("key", "value", "empty", "")...)
}

func TestAnyBytesComeBack(t *testing.T) {
	rows := awkwardRows()
	for b := range 256 {
		rows = append(rows, bulk.Row{Key: []byte{byte(b)}, Value: []byte{'a', byte(b), 'b'}})
	}
	for _, o := range []WriterOptions{{Format: CSV, Expiry: true}, {Format: CSV, Expiry: true, BOM: true}, {Format: JSONLines}} {
		readAll(bytes.NewReader(written(t, o, rows)), Options{}).require(t, rows)
		readAll(bytes.NewReader(written(t, o, nil)), Options{}).require(t, nil)
	}
	rows = pairs("key", "value", "KEY", "VALUE")
	readAll(bytes.NewReader(written(t, WriterOptions{Format: CSV}, rows)), Options{}).require(t, rows)
}

func TestTheLargestRowComesBack(t *testing.T) {
	require.Less(t, len(`\u0001`)*(limits.KeyBytes+limits.ValueBytes)+100, MaxRowBytes)
	testlength.SkipIfShort(t)
	rows := []bulk.Row{{Key: bytes.Repeat([]byte{1}, limits.KeyBytes), Value: bytes.Repeat([]byte{1}, limits.ValueBytes)}}
	got := readAll(bytes.NewReader(written(t, WriterOptions{Format: CSV}, rows)), Options{})
	require.NoError(t, got.err)
	require.True(t, len(got.rows) == 1 && bytes.Equal(rows[0].Key, got.rows[0].Key) && bytes.Equal(rows[0].Value, got.rows[0].Value))
}

func TestOnlyCellsAtRiskAreInANotation(t *testing.T) {
	for _, text := range []string{"Ada", "user:1", "user/2027-01-31", "k1", "42", "0", `{"a":1}`, "/a", "Zoë", "march", "set:1"} {
		require.Equal(t, text, forSpreadsheet([]byte(text)))
	}
	for _, text := range []string{"=1+1", "+1", "-1", "@a", "007", "1.50", "123456789012", "MARCH1", "SEPT2", "Jan 5", "true", "USD 5", "hex:61", " a", "'a"} {
		require.Equal(t, "text:"+text, forSpreadsheet([]byte(text)))
	}
	for text, want := range map[string]string{"one\r\ntwo": `esc:one\r\ntwo`, "a ": `esc:a\x20`, "a;=1": `esc:a\x3b=1`, "\xff\xd8": "hex:ffd8"} {
		require.Equal(t, want, forSpreadsheet([]byte(text)))
	}
}

func TestAWriterWarnsOfCellsThatExcelCuts(t *testing.T) {
	w := NewWriter(new(bytes.Buffer), WriterOptions{Format: CSV})
	for _, row := range pairs("a", strings.Repeat("ä", cellCharacters), "b", strings.Repeat("x", cellCharacters+1)) {
		require.NoError(t, w.Write(row))
	}
	require.Equal(t, []string{"a spreadsheet may cut 1 cell of more than 32767 characters"}, w.Remarks())
}
