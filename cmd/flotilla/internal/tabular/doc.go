// Package tabular reads and writes keys and values as CSV and as JSON lines.
//
// A [Reader] takes files as spreadsheets save them. It decodes the text (encoding.go), finds the
// separator and the header (header.go), and builds a key and a value from each row. It does not
// guess: what is ambiguous is an error that says what to do. Its memory is bounded by [MaxRowBytes]
// and [MaxColumns], and its errors never quote a cell, because they may end up in a log.
//
// A [Writer] writes any bytes so that a Reader returns them exactly, also after a spreadsheet has
// opened and saved the file (notation.go).
//
// The package has its own CSV scanner, because encoding/csv turns CRLF within a cell into LF, does
// not end a line at a lone CR, and reads a row of any size into memory.
package tabular
