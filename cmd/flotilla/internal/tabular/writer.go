package tabular

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// Excel's limits. It drops what exceeds them.
const (
	sheetRows      = 1 << 20
	cellCharacters = 32767
)

// emptyKey is the key that equals the prefix of its keyspace. An empty cell would be a bad row.
const emptyKey = "text:"

// WriterOptions select what a [Writer] writes. Only CSV uses more than the format.
type WriterOptions struct {
	Format string
	Expiry bool // there is a column for it
	BOM    bool // without this mark, Excel does not read a file as UTF-8
}

// Writer writes rows in the form that a [Reader] reads by default.
type Writer struct {
	out     *bufio.Writer
	options WriterOptions
	line    []byte

	rows, longCells int
}

// NewWriter returns a writer. The caller must call Flush.
func NewWriter(file io.Writer, o WriterOptions) *Writer {
	w := &Writer{out: bufio.NewWriterSize(file, 256<<10), options: o}
	if o.Format == CSV {
		header := keyColumn + "," + valueColumn
		if o.Expiry {
			header += "," + expiresColumn
		}
		if o.BOM {
			header = bom + header
		}
		_, _ = w.out.WriteString(header + "\n") // Flush returns the error
	}
	return w
}

// Write writes one row.
func (w *Writer) Write(row bulk.Row) error {
	if w.options.Format == CSV && !w.options.Expiry && !row.Expiry().IsZero() {
		return command.Advise(command.NotMet("a key expires, but the file has no column for that"), "--format jsonl")
	}

	if w.rows++; w.options.Format == CSV {
		w.line = w.appendCSV(w.line[:0], row)
	} else {
		w.line = appendObject(w.line[:0], row)
	}
	_, err := w.out.Write(w.line)
	return err
}

// Flush writes the buffered rows.
func (w *Writer) Flush() error { return w.out.Flush() }

// Remarks returns what the user should know before opening the file in a spreadsheet.
func (w *Writer) Remarks() (remarks []string) {
	if w.options.Format == CSV && w.rows >= sheetRows {
		remarks = append(remarks, fmt.Sprintf("a spreadsheet would drop the rows after the first %d", sheetRows))
	}
	if w.longCells > 0 {
		remarks = append(remarks, fmt.Sprintf("a spreadsheet may cut %s of more than %d characters", command.Count(w.longCells, "cell"), cellCharacters))
	}
	return remarks
}

func (w *Writer) appendCSV(line []byte, row bulk.Row) []byte {
	key, value := cmp.Or(forSpreadsheet(row.Key), emptyKey), forSpreadsheet(row.Value)
	if len(value) > cellCharacters && utf8.RuneCountInString(value) > cellCharacters {
		w.longCells++
	}
	line = appendCell(append(appendCell(line, key, ','), ','), value, ',')
	if w.options.Expiry {
		line = AppendExpiry(append(line, ','), row)
	}
	return append(line, '\n')
}

// appendCell also quotes a semicolon, because LibreOffice proposes to split at both separators.
func appendCell(line []byte, text string, separator byte) []byte {
	if !strings.ContainsAny(text, `",;`) && strings.IndexByte(text, separator) < 0 {
		return append(line, text...)
	}
	return append(append(append(line, '"'), strings.ReplaceAll(text, `"`, `""`)...), '"')
}

func appendObject(line []byte, row bulk.Row) []byte {
	line = appendJSON(append(line, `{"`+keyColumn+`":`...), cmp.Or(forJSON(row.Key), emptyKey))
	line = appendJSON(append(line, `,"`+valueColumn+`":`...), forJSON(row.Value))
	if !row.Expiry().IsZero() {
		line = append(AppendExpiry(append(line, `,"`+expiresColumn+`":"`...), row), '"')
	}
	return append(line, "}\n"...)
}

// appendJSON appends valid UTF-8 as a string. Unlike json.Marshal, it leaves <, > and & readable.
func appendJSON(to []byte, text string) []byte {
	to = append(to, '"')
	for _, b := range []byte(text) {
		if b >= ' ' && b != '"' && b != '\\' {
			to = append(to, b)
		} else if i := strings.IndexByte("\"\\\n\r\t", b); i >= 0 {
			to = append(to, '\\', `"\nrt`[i])
		} else {
			to = hex.AppendEncode(append(to, `\u00`...), []byte{b})
		}
	}
	return append(to, '"')
}
