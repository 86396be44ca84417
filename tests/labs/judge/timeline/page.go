package timeline

import (
	_ "embed"
	"html/template"
	"io"
	"strconv"
	"strings"
	"unicode"
)

//go:embed page.html
var pageTemplate string

// Caption is what the grader knows about the run.
type Caption struct {
	Title   string // the step
	Outcome string // such as "failed with seed 7"
	Reason  string // empty if the run passed
	Command string // draws the page again
}

// WritePage draws the last run as HTML that has no script and loads nothing.
func (r *Recording) WritePage(w io.Writer, c Caption) error {
	page, err := template.New("page").Funcs(template.FuncMap{"visible": visible}).Parse(pageTemplate)
	if err != nil {
		return err
	}
	d := draw(r.run)
	return page.Execute(w, struct {
		Caption
		*drawing
		Dropped    int
		Blamed     *lane
		Clock      string
		Afterwards string
	}{c, d, r.run.dropped, d.Lanes[r.run.blamed], r.run.clock, strings.Join(r.run.afterwards, "\n")})
}

// visible writes characters as escapes if they are invisible, or would reorder the text around them.
func visible(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) && r != '\n' && r != '\t' || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}
