package tabular

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// notationOf returns the prefix of a cell's notation, or "".
func notationOf(text []byte) string {
	head := text[:min(len(text), len("text:"))]
	if bytes.IndexByte(head, ':') < 0 {
		return ""
	}
	prefix, _ := command.Notation(string(head))
	return prefix
}

// fromNotation returns the bytes for which a cell stands.
func fromNotation(text []byte) (content []byte, decoded bool, err error) {
	prefix := notationOf(text)
	if prefix == "" {
		return text, false, nil
	}
	if content, err = command.ParseBytes(string(text)); err != nil { // that error quotes the cell
		return nil, false, fmt.Errorf("the cell begins with %s but is not in that notation: if it is plain text, put text: before it, or use --literal", prefix)
	}
	return content, true, nil
}

// forSpreadsheet returns a cell that stands for content, and that a spreadsheet neither runs nor
// changes. It has only printable characters.
func forSpreadsheet(content []byte) string {
	text := string(content)
	switch {
	case !printable(text) || strings.HasSuffix(text, " ") || hidesFormula(text):
		return escaped(content)
	case notationOf(content) != "" || !inert(text) || mangled(content) || isTotalLabel(content):
		return "text:" + text
	}
	return text
}

// Readable is like [command.Printable], but prefers esc: to hex: for text with a few special characters.
func Readable(content []byte) string {
	if !printable(string(content)) {
		return escaped(content)
	}
	return command.Printable(content)
}

func printable(text string) bool {
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return command.PlainText(text[i:]) && !strings.Contains(text, replacement)
		}
	}
	return true
}

// formulaAfterSeparator matches where a formula would begin if a spreadsheet split the line at the
// wrong separator, as Excel does in countries that use the semicolon.
var formulaAfterSeparator = regexp.MustCompile(`;[ "]*[-+=@]`)

func hidesFormula(text string) bool {
	return strings.Contains(text, ";") && formulaAfterSeparator.MatchString(text)
}

var escapes = strings.NewReplacer(`\"`, `"`, ";", `\x3b`, replacement, `\ufffd`)

// escaped returns content in esc: notation, or in hex: notation if that is shorter, or if the content
// is too long for a person to read.
func escaped(content []byte) string {
	if head := content[:min(len(content), 256)]; len(content) > cellCharacters || len(strconv.Quote(string(head))) > 2*len(head)+2 {
		return "hex:" + hex.EncodeToString(content)
	}
	quoted := strconv.Quote(string(content))
	text := escapes.Replace(quoted[1 : len(quoted)-1])
	if rest, found := strings.CutSuffix(text, " "); found {
		text = rest + `\x20`
	}
	if len(text) > 2*len(content)+4 {
		return "hex:" + hex.EncodeToString(content)
	}
	return "esc:" + text
}

var (
	// truthValues are those of the most common languages, and the name of the header's first cell.
	truthValues = strings.Fields("true false wahr falsch vrai faux verdadero verdadeiro vero falso waar onwaar истина ложь " + keyColumn)

	// dateWords begin the names of months and days in those languages.
	dateWords = strings.Fields("jan jän feb fév fev mar mär mrt apr avr abr may mai mag mei jun jui giu jul lug aug aoû ago " +
		"sep set oct okt ott out nov dec déc dez dic ene gen mon tue wed thu fri sat sun")

	// amount matches a number after a currency, such as "USD 5" or "R100".
	amount = regexp.MustCompile(`^(\p{Lu}{1,3}\$?|kr|Fr|Rs|Rp)\.? ?[-+]?[\d.,' ]+$`)
)

// inert reports whether spreadsheets keep printable text as it is. They convert so many forms that it
// accepts only what is known to be safe: short whole numbers, and most text that begins with a letter.
func inert(text string) bool {
	end := strings.IndexFunc(text, func(r rune) bool { return !unicode.IsLetter(r) })
	switch {
	case text == "":
		return true
	case end == 0 && strings.TrimLeft(text, "0123456789") == "":
		return len(text) <= 11 && (text[0] != '0' || text == "0") // Excel saves 12 digits as 1.23457E+11
	case end == 0:
		return strings.IndexByte("/_{[", text[0]) >= 0 && !strings.HasPrefix(text, "{=") // that is an array formula
	case end < 0:
		return !slices.ContainsFunc(truthValues, func(word string) bool { return strings.EqualFold(word, text) })
	case len(text) > 48 || !strings.ContainsAny(text[end:], "0123456789"):
		return true
	}
	word := strings.ToLower(text[:end])
	date := utf8.RuneCountInString(word) <= 10 && text[end] != ':' &&
		slices.ContainsFunc(dateWords, func(begin string) bool { return strings.HasPrefix(word, begin) })
	return !date && (end > 3 || !amount.MatchString(text))
}

// forJSON returns the text of a JSON string that stands for content.
func forJSON(content []byte) string {
	switch {
	case !utf8.Valid(content) || bytes.IndexByte(content, 0) >= 0:
		return "hex:" + hex.EncodeToString(content)
	case notationOf(content) != "":
		return "text:" + string(content)
	}
	return string(content)
}
