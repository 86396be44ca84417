package tabular

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/bulk"
)

var testNow = time.Unix(1_800_000_000, 0)

// result is all that a Reader says about a file.
type result struct {
	rows    []bulk.Row
	bad     []string
	badFile []byte
	remarks string
	err     error // that ended the reading
}

func readAll(file io.Reader, o Options) (got result) {
	r, err := NewReader(file, o)
	if err != nil {
		return result{err: err}
	}
	r.Now, got.badFile = testNow, r.BadRowsHeader()
	for {
		row, err := r.Next()
		if bad, ok := errors.AsType[*BadRow](err); ok && !bad.Fatal {
			got.bad, got.badFile = append(got.bad, bad.Error()), r.AppendBadRow(got.badFile, bad)
			continue
		}
		if err != nil {
			if got.remarks = strings.Join(r.Remarks(), "\n"); err != io.EOF {
				got.err = err
			}
			return got
		}
		got.rows = append(got.rows, row)
	}
}

func readText(text string, o Options) result { return readAll(strings.NewReader(text), o) }

// pairs returns rows from keys and values in turn.
func pairs(texts ...string) (rows []bulk.Row) {
	for i := 0; i < len(texts); i += 2 {
		rows = append(rows, bulk.Row{Key: []byte(texts[i]), Value: []byte(texts[i+1])})
	}
	return rows
}

func (got result) require(t *testing.T, want []bulk.Row) {
	t.Helper()
	require.NoError(t, got.err)
	require.Empty(t, got.bad)
	require.Equal(t, want, got.rows)
}

func encoded(t *testing.T, name, text string) string {
	text, err := encodings[name].NewEncoder().String(text)
	require.NoError(t, err)
	return text
}

// The forms named after Excel follow descriptions of what it saves. They were not made with Excel.
func TestFormsOfOneTable(t *testing.T) {
	const (
		comma     = "key,value\r\nZoë,\"1,5; \"\"€\"\"\"\r\n007,\"a\nb\"\r\nc,\r\n"
		semicolon = "key;value\r\nZoë;\"1,5; \"\"€\"\"\"\r\n007;\"a\nb\"\r\nc;\r\n"
		tab       = "key\tvalue\r\nZoë\t\"1,5; \"\"€\"\"\"\r\n007\t\"a\nb\"\r\nc\t\r\n"
		lines     = `{"key":"Zoë","value":"1,5; \"€\""}` + "\r\n\r\n" + ` { "Value" : "a\nb", "x":[{"key":1}], "KEY":"\u003007" } ` + "\r" + bom + `{"key":"c","value":""}`
	)
	body := strings.TrimPrefix(comma, "key,value\r\n")
	for name, c := range map[string]struct {
		text    string
		options Options
		remark  string
	}{
		"Excel: CSV UTF-8":       {text: bom + comma},
		"Excel: German":          {text: bom + semicolon},
		"Excel: Unicode text":    {text: encoded(t, "utf-16le", bom+tab)},
		"Excel: CSV":             {text: encoded(t, "windows-1252", comma), options: Options{Encoding: "Windows-1252"}},
		"Excel: Macintosh":       {text: encoded(t, "macintosh", strings.ReplaceAll(comma, "\r\n", "\r")), options: Options{Encoding: "macintosh"}},
		"Excel: sep=":            {text: bom + "sep=;\r\n" + semicolon},
		"Excel: formatted range": {text: strings.ReplaceAll(",\r\n"+comma+",\r\n", "\r\n", ",,,\r\n")},
		"Excel: omitted cells":   {text: "key,value,expires\r\n" + body},
		"quoted sep=":            {text: "\"sep=^\"\n" + strings.NewReplacer("\t", "^").Replace(tab)},
		"UTF-16LE without mark":  {text: encoded(t, "utf-16le", comma), options: Options{Encoding: "utf-16le"}},
		"UTF-16BE without mark":  {text: encoded(t, "utf-16be", comma), options: Options{Encoding: "utf-16be"}},
		"UTF-16BE":               {text: encoded(t, "utf-16be", bom+comma)},
		"mark against the flag":  {text: bom + comma, options: Options{Encoding: "windows-1252"}},
		"no last line end":       {text: strings.TrimSpace(comma)},
		"doubled CR and Ctrl-Z":  {text: strings.ReplaceAll(comma, "\r\n", "\r\r\n") + "\x1a"},
		"bars":                   {text: strings.ReplaceAll(tab, "\t", "|")},
		"title":                  {text: "Prices, all; 5\" disks\r\nkey\r\n\r\n" + semicolon, options: Options{HeaderLine: 4}, remark: "ignored 2 rows above the header in line 4"},
		"spelling of the header": {text: "\" KEY\u00a0\",Value \r\n" + body},
		"spaces after commas":    {text: "key, \"value\"\nZoë , \"1,5; \"\"€\"\"\" \n007,   \"a\nb\"\nc, \n"},
		"no header":              {text: body, options: Options{Columns: []string{"key", "value"}}},
		"index column":           {text: ",value,key,note\n0,\"1,5; \"\"€\"\"\",Zoë,x\n1,\"a\nb\",007,\n2,,c,\n", options: Options{Value: "value"}, remark: "ignored these columns: number 1, which has no name, note"},
		"JSON lines":             {text: lines, options: Options{Value: "value"}, remark: `ignored these fields: "x"`},
		"JSON from PowerShell":   {text: encoded(t, "utf-16le", bom+lines), options: Options{Value: "value"}, remark: `ignored these fields: "x"`},
	} {
		t.Run(name, func(t *testing.T) {
			got := readAll(iotest.OneByteReader(strings.NewReader(c.text)), c.options)
			got.require(t, pairs("Zoë", `1,5; "€"`, "007", "a\nb", "c", ""))
			require.Equal(t, c.remark, got.remarks)
		})
	}
}

func TestLineEndsWithinQuotesSurviveAndAreCounted(t *testing.T) {
	got := readText("key,value\r\na,\"1\r\n2\r3\n4\r\"\r\n\nb\r\nc, x \n", Options{})
	require.Equal(t, pairs("a", "1\r\n2\r3\n4\r", "c", " x "), got.rows)
	require.Len(t, got.bad, 1)
	require.Contains(t, got.bad[0], "line 8, column 2 (value): the row ends")
}

func TestKeysAndValuesFromColumns(t *testing.T) {
	const table = "User ID,Name,expires,Note\n7,\"A \"\"<b>\"\"\t\",soon,hex:zz\n"
	readText(table, Options{Key: "{{u}}:{user_id}/{expires}", Value: "note"}).require(t, pairs("{u}:7/soon", "hex:zz"))
	readText(table, Options{Key: "{User ID}", ValueJSON: true}).require(t, pairs("7", `{"User ID":"7","Name":"A \"<b>\"\t","expires":"soon","Note":"hex:zz"}`))
	readText("Key,key,value\na,b,c\n", Options{Value: "value"}).require(t, pairs("b", "c"))
	readText("ID\nid;name\n1;a\n", Options{Key: "{id}", ValueJSON: true}).require(t, pairs("1", `{"id":"1","name":"a"}`))
	readText("id\n1;2\n", Options{Key: "{id}", Value: "id"}).require(t, pairs("1;2", "1;2"))

	const object = `{"id":12345678901234567890123,"value":{"a": [1.10,"}\\"]},"n":1e400}`
	readText(object, Options{Key: "{id}", Value: "value"}).require(t, pairs("12345678901234567890123", `{"a": [1.10,"}\\"]}`))
	readText(object, Options{Key: "{n}", ValueJSON: true}).require(t, pairs("1e400", object))
	readText(" \n", Options{}).require(t, nil)
}

func TestNotationIsReportedAndCanBeTurnedOff(t *testing.T) {
	const table = "key,value\na,b\ntext:x,hex:6869\nb64:aw==,esc:\\x00\n"
	got := readText(table, Options{})
	got.require(t, pairs("a", "b", "x", "hi", "k", "\x00"))
	require.Contains(t, got.remarks, "decoded 4 cells from text:, hex:, b64: or esc: notation, the first in line 3; --literal")
	readText(table+" k ,hex:zz\n1E+15,\n", Options{Literal: true}).require(t, pairs("a", "b", "text:x", "hex:6869", "b64:aw==", `esc:\x00`, " k ", "hex:zz", "1E+15", ""))
}

func TestCellsThatASpreadsheetMayHaveChangedAreBad(t *testing.T) {
	for row, want := range map[string]string{
		`b,"1,23457E+15"`: "rounded or replaced a value",
		"c,#REF!":         "rounded or replaced a value",
		"12.0,b":          "formatted the key's number",
		`"1,200",c`:       "formatted the key's number",
		"Total,1\n,\n":    "a row of totals",
	} {
		file := "key,value\n" + row
		got := readText(file, Options{})
		require.Empty(t, got.rows, row)
		require.Regexp(t, "line 2.*"+want+".*--literal", got.bad)

		rows := readText(file, Options{Literal: true}).rows
		require.Len(t, rows, 1, row)
		readAll(bytes.NewReader(written(t, WriterOptions{Format: CSV}, rows)), Options{}).require(t, rows)
	}

	got := readText("key,value\nTotal,1\n1.5,1.5E+03\ntotal,2", Options{})
	got.require(t, pairs("Total", "1", "1.5", "1.5E+03", "total", "2"))
}

func TestExpiry(t *testing.T) {
	const table = "key,value,ttl_seconds,expires\na,,,2027-01-15T09:00:00+01:00\nb,,,1800000009\nc,,1.5,\nd,,0,0\n"
	want := pairs("a", "", "b", "", "c", "", "d", "")
	readText(table, Options{NoExpiry: true}).require(t, want)
	want[0].Expires, want[1].Expires, want[2].Expires = 1_800_000_000, 1_800_000_009, 1_800_000_002
	readText(table, Options{}).require(t, want)
}

func TestNoRowExpiresEarly(t *testing.T) {
	const table = "key,value,ttl_seconds,expires\na,,,2027-01-15T08:00:05.0001Z\nb,,1.5,\nc,,,\n"
	for transactional, want := range map[bool][]int64{false: {6000, 3000, 61000}, true: {5001, 2200, 60700}} {
		r, err := NewReader(strings.NewReader(table), Options{TTL: time.Minute})
		require.NoError(t, err)
		r.Now, r.Transactional = testNow.Add(700*time.Millisecond), transactional

		for _, milliseconds := range want {
			row, err := r.Next()
			require.NoError(t, err)
			require.Equal(t, milliseconds, row.Expiry().Sub(testNow).Milliseconds())
		}
	}
}

func TestBadRowsAreNamedAndTheNextRowIsRead(t *testing.T) {
	check := func(header, row, last, want string) {
		got := readText(header+"\n"+row+"\n"+last, Options{})
		require.NoError(t, got.err)
		require.Len(t, got.bad, 1, want)
		require.Contains(t, got.bad[0], want)
		require.NotContains(t, got.bad[0], "secret")
		require.Equal(t, "z", string(got.rows[len(got.rows)-1].Key))
	}
	for row, want := range map[string]string{
		"secret":                            "line 2, column 2 (value): the row ends after 1 of 3",
		"secret,1,,5":                       "line 2, column 4: the row has more cells",
		",secret":                           "line 2, column 1 (key): the key needs this cell",
		"hex:,secret":                       "line 2, column 1 (key): the key needs this cell",
		"secret ,1":                         "column 1 (key): the key's cell begins or ends with white space",
		"1.23457E+15,secret":                "column 1 (key): a spreadsheet has probably rounded",
		`="007",secret`:                     "column 1 (key): a spreadsheet has probably rounded",
		"a,hex:secret":                      "column 2 (value): the cell begins with hex: but is not in that notation",
		`a,"se"cret`:                        "column 2 (value): text follows the closing quote",
		"a,secret\xeb":                      "column 2 (value): the text is not UTF-8: name the file's encoding",
		"a,secret\x00":                      "column 2 (value): the text has a NUL byte",
		bom + "Key,Value,Expires":           "the row repeats the header",
		"a,1,3600":                          "column 3 (expires): this is not a time",
		"a,1,2027-01-31 09:30":              "column 3 (expires): this is not a time",
		"a,1,1800000000000":                 "longer than 100 years",
		strings.Repeat("k", 8<<10+1) + ",":  "column 1 (key): the key is longer than 8KiB",
		"a," + strings.Repeat("v", 6<<20+1): "column 2 (value): the value is larger than 6MiB",
	} {
		check("key,value,expires", row, "z,1,", want)
	}
	for row, want := range map[string]string{
		` {"key":"ä",secret}`:                   "line 2, column 13: this is not valid JSON",
		`{"key":"secret"`:                       "line 2, column 15: this is not valid JSON",
		`["secret"]`:                            "line 2: the line is not an object",
		`{}`:                                    `line 2, field "key": the field is missing`,
		`{"key":"secret","value":null}`:         `field "value": the field is null`,
		`{"key":["secret"],"value":1}`:          `field "key": the key needs a string or a number`,
		`{"key":"a","key":"b","value":1}`:       `field "key": the object has this field twice`,
		`{"key":"a","value":"\ud800"}`:          "half of a surrogate pair",
		`{"key":1,"value":1,"ttl_seconds":-1}`:  "not a positive number",
		`{"key":1,"value":1,"expires":{"a":1}}`: "this is not a time",
	} {
		check(`{"key":"a","value":"\ufffd"}`, row, `{"key":"z","value":1}`, want)
	}
	cut := encoded(t, "utf-16le", bom+"key,value\na,bc")
	require.Contains(t, readText(cut[:len(cut)-1], Options{}).bad[0], "not valid in the file's encoding")
	require.Contains(t, readText(bom+"key,value\nZo\xeb,1", Options{}).bad[0], "the text is not UTF-8")
	readText(bom+"key,value\na,\ufffd", Options{}).require(t, pairs("a", "\ufffd"))
}

func TestUnreadableFilesAreExplained(t *testing.T) {
	for _, c := range []struct {
		text    string
		options Options
		want    string
	}{
		{"PK\x03\x04\x14\x00", Options{}, "has NUL bytes"},
		{"PK\x03\x04\x14\x00,\na,1\n", Options{Columns: []string{"key", "value"}}, "has NUL bytes"},
		{encoded(t, "utf-16le", "key,value\na,1"), Options{}, "not CSV or JSON lines in UTF-8"},
		{encoded(t, "utf-16be", "a,1\n"), Options{Columns: []string{"key", "value"}}, "has NUL bytes"},
		{encoded(t, "utf-16le", `{"key":1,"value":1}`), Options{}, "has NUL bytes"},
		{"\xff\xfe\x00\x00k\x00\x00\x00", Options{}, "has NUL bytes"}, // UTF-32
		{"\x1f\x8b\x08\x00", Options{}, "has NUL bytes"},
		{"\x7fELF\x00\x00", Options{}, "has NUL bytes"},
		{"[\n  {\"key\":1}\n]", Options{}, "a JSON array"},
		{"{\n  \"key\": 1\n}", Options{}, "takes several lines"},
		{"secret,1\n", Options{}, `no header with the column "key" and the column "value"`},
		{"Title\nkey;val\n", Options{}, `no header with the column "value" in`},
		{"key value\n", Options{}, "nor a comma, semicolon"},
		{"gr\xf6\xdfe,value\n", Options{Key: "{größe}"}, "the file is not UTF-8"},
		{"key,value,value\n", Options{}, `the column "value" twice`},
		{"key,a,a\n", Options{ValueJSON: true}, `the column "a" twice`},
		{"a;1,5\n", Options{Columns: []string{"key", "value"}}, "could be the separator"},
		{"a,b,c\n", Options{Columns: []string{"key", "value"}}, "no separator divides"},
		{"a,b\n", Options{Columns: []string{"id", "value"}}, `there is no column "key"`},
		{"key,value\na,\"secret\nb,2\n", Options{}, "line 2, column 2: the cell's quote is never closed"},
		{"key,value\na,\"1\nb,\"2\"\n", Options{}, "line 2, column 2: the cell's quote is closed only in line 3"},
		{"", Options{Key: "id"}, "it has no column"},
		{"", Options{Key: "{id"}, "write a column as {name}"},
		{"", Options{Separator: `"`}, "--separator"},
		{"", Options{Encoding: "ebcdic"}, "is not one of"},
	} {
		err := readText(c.text, c.options).err
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestAFailedReadIsNotTheEndOfTheFile(t *testing.T) {
	failure := errors.New("disk")
	for _, begin := range []string{"key,value\na,1", "key,value\n" + strings.Repeat("\n", sampleBytes) + "a,1", `{"key":1,"value":1}` + strings.Repeat(" ", sampleBytes)} {
		got := readAll(io.MultiReader(strings.NewReader(begin), iotest.ErrReader(failure)), Options{})
		require.ErrorIs(t, got.err, failure)
		require.Empty(t, got.rows)
	}
}

// endless repeats one byte, and counts.
type endless struct {
	b    byte
	read int
}

func (e *endless) Read(p []byte) (int, error) {
	e.read += copy(p, bytes.Repeat([]byte{e.b}, len(p)))
	return len(p), nil
}

func TestEndlessRowsAreRejectedAtTheLimits(t *testing.T) {
	testlength.SkipIfShort(t)
	for _, c := range []struct {
		begin string
		rest  byte
		want  string
	}{
		{"key,value\na,\"", 'x', "line 2, column 2: the row is longer than 40 MiB"},
		{"key,value\na", ',', "more than 16384 columns"},
		{"", 'x', "found no header"},
	} {
		rest := &endless{b: c.rest}
		require.ErrorContains(t, readAll(io.MultiReader(strings.NewReader(c.begin), rest), Options{}).err, c.want)
		require.Less(t, rest.read, MaxRowBytes+2*sampleBytes)
	}
}

func TestBadRowsCanBeCorrectedAndImported(t *testing.T) {
	o := Options{Key: "u/{id}", ValueJSON: true, Encoding: "windows-1252"}
	got := readText("id;=name;note\n1;a;b\n;=1+1;hex:zz\n;007;\"Zo\xeb;\r\n\"\n", o)
	require.Len(t, got.bad, 2)
	const why = "column 1 (id): the key needs this cell, but it is empty: fill it, or remove the row"
	require.Equal(t, bom+"flotilla_line;flotilla_error;id;text:=name;note\n"+
		`3;"`+why+`";;text:=1+1;text:hex:zz`+"\n"+
		`4;"`+why+`";;text:007;esc:Zoë\x3b\r\n`+"\n", string(got.badFile))

	again := readText(string(got.badFile), o)
	require.Equal(t, strings.NewReplacer("\n3;", "\n2;", "\n4;", "\n3;", "column 1", "column 3").Replace(string(got.badFile)), string(again.badFile))
	readText(strings.ReplaceAll(string(got.badFile), ";;", ";9;"), o).require(t, pairs(
		"u/9", `{"id":"9","=name":"=1+1","note":"hex:zz"}`, "u/9", `{"id":"9","=name":"007","note":"Zoë;\r\n"}`))

	// A cell in a wrong notation stays wrong until the user decides.
	require.Len(t, readText(string(readText("key,value\na,hex:zz\n", Options{}).badFile), Options{}).bad, 1)
	require.Equal(t, "{\"key\": 1}\n", string(readText("{\"key\": 1}\r\n", Options{}).badFile))
}

func BenchmarkReader(b *testing.B) {
	for _, format := range []string{CSV, JSONLines} {
		var rows []bulk.Row
		for i := range 50_000 {
			rows = append(rows, pairs(fmt.Sprintf("user/%09d", i), strings.Repeat("v", 128))...)
		}
		file := written(b, WriterOptions{Format: format}, rows)
		b.Run(format, func(b *testing.B) {
			b.SetBytes(int64(len(file)))
			for b.Loop() {
				readAll(bytes.NewReader(file), Options{})
			}
		})
	}
}
