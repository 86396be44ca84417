package tabular

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/bulk"
)

// useSmallBuffers saves the time in which the usual ones would be allocated.
func useSmallBuffers(f *testing.F) {
	usual := sampleBytes
	f.Cleanup(func() { sampleBytes = usual })
	sampleBytes = 1024
}

// FuzzReader checks that any input yields only rows that a store accepts, and that the file of its bad
// rows has one readable row for each.
func FuzzReader(f *testing.F) {
	for choice, text := range []string{
		"key,value,expires\na,\"1\r\n\"\"\",1800000001\nhex:zz,1\n", "sep=;\nTitle\nid;n\n1;=2;3\n", "a\tb\n\"c\"d\te", "key, value\n a , \"b\" \n",
		"\xff\xfek\x00e\x00y\x00,\x00v\x00a\x00l\x00u\x00e\x00\n\x00a\x00,\x00b", `{"id":"a\u0062","n":[{"}":1}]}` + "\n{",
		"flotilla_line,flotilla_error,key,value\n1,x,text:a,b\n", "", `{"key":1,"value":"b","ttl_seconds":1}`,
	} {
		f.Add([]byte(text), uint8(choice))
	}
	useSmallBuffers(f)
	choices := []Options{{}, {Key: "u/{id}", ValueJSON: true}, {Columns: []string{"key", "value"}}, {Literal: true, Encoding: "windows-1252"}}
	f.Fuzz(func(t *testing.T, file []byte, choice uint8) {
		o := choices[int(choice)%len(choices)]
		got := readAll(bytes.NewReader(file), o)
		for _, row := range got.rows {
			require.NoError(t, limits.CheckKey(row.Key))
			require.True(t, !o.ValueJSON || json.Valid(row.Value))
		}
		if len(got.bad) > 0 && bytes.IndexByte(got.badFile, '\n') < sampleBytes && bytes.HasPrefix(got.badFile, []byte(bom+lineColumn)) {
			again := readAll(bytes.NewReader(got.badFile), o)
			require.NoError(t, again.err, "%q", got.badFile)
			require.Equal(t, len(got.bad), len(again.rows)+len(again.bad), "%q", got.badFile)
		}
	})
}

// FuzzScanner compares with encoding/csv, for the files that this accepts and does not change.
func FuzzScanner(f *testing.F) {
	f.Add("a,\"b\"\"\n,\",\n\n,c\n\"\"")
	f.Fuzz(func(t *testing.T, file string) {
		reference := csv.NewReader(strings.NewReader(file))
		reference.FieldsPerRecord = -1
		s := &scanner{in: bufio.NewReaderSize(strings.NewReader(file), 16), separator: ','}
		for !strings.Contains(file, "\r") {
			want, err := reference.Read()
			if err == io.EOF {
				require.Equal(t, io.EOF, s.nextRecord())
			}
			if err != nil || len(want) > MaxColumns {
				return
			}
			if !(&scanner{text: []byte(strings.Join(want, ""))}).blank() {
				require.NoError(t, s.nextRecord())
				require.Equal(t, want, s.cells())
				line, _ := reference.FieldPos(0)
				require.Equal(t, line, s.line)
			}
		}
	})
}

func FuzzRoundTrip(f *testing.F) {
	useSmallBuffers(f)
	f.Add([]byte("a\\\";\r"), []byte("hex:\xff "))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if limits.CheckKey(key) != nil {
			return
		}
		rows := []bulk.Row{{Key: key, Value: append([]byte{}, value...)}}
		for _, format := range []string{CSV, JSONLines} {
			readAll(bytes.NewReader(written(t, WriterOptions{Format: format}, rows)), Options{}).require(t, rows)
		}
	})
}
