package readme

import (
	"cmp"
	"regexp"
	"strings"
)

const clock = `\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z| ?[+-]\d\d:?\d\d)?(?: [A-Z]{1,3}T\b| UTC)?`

// varying lists what differs from run to run. Text of a sample that matches the first pattern
// stands for any output that matches the second, or the first again if there is no second.
var varying = [][2]string{
	{`\.\.\.`, `.*`},
	{` `, `\s+`},
	{`/(?:tmp|home|root)/\S+`, `\S+`},

	// Times, durations and sizes.
	{`\b\d{4}[-/]\d\d[-/]\d\d(?:[T ]` + clock + `)?`},
	{`\b\d\d:\d\d:\d\d(?:\.\d+)?`},
	{`\b(?:\d+(?:\.\d+)?(?:ns|µs|ms|s|m|h|d))+\b`},
	{`\b\d+ (?:second|minute|hour|day|year)s?\b`},
	{`\b\d+(?:\.\d+)? ?(?:[kKMGT]i?)?B\b`},
	{`\b\d+(?:\.\d+)? ?%`},
	{`\[[#=>. -]{5,}\]`},

	// Ids, and ports that the system chooses. The first three stores always have the same ids.
	{`\b\d{8}T[\d.]+Z-[0-9a-f]+`},
	{`\b[0-9a-f]{8,}\b`, `[0-9a-f]+`},
	{`\bregion \d+\b`},
	{`\bpeer \d+\b`},
	{`\bentry \d+\b`},
	{`\bterm \d+\b`},
	{`\bindex \d+\b`},
	{`\brevision \d+\b`},
	{`\bstore (?:[4-9]|\d{4,})\b`, `store \d+`},
	{`\b:[3-6]\d{4}\b`, `:\d+`},
}

// anyVarying has a group for each entry of varying.
var anyVarying = func() *regexp.Regexp {
	var groups []string
	for _, v := range varying {
		groups = append(groups, "("+v[0]+")")
	}
	return regexp.MustCompile(strings.Join(groups, "|"))
}()

var (
	betweenCells  = regexp.MustCompile(`\s{2,}`)
	tableHeading  = regexp.MustCompile(`^[A-Z][^a-z]*  [^a-z]*$`)
	varyingColumn = regexp.MustCompile(
		`^(ID|REGION|PEER|LEADERS?|LEADER ON|TERM|EPOCH|LAST INDEX|COMMIT|COMMITTED|APPLIED|LOG TO|RELEASE|.*/S)$`)
)

// missingLines returns the lines of a sample that the output lacks. Matches of varies, which may be
// nil, count in neither.
func missingLines(output, sample string, varies *regexp.Regexp) (missing string) {
	if varies != nil {
		output, sample = varies.ReplaceAllString(output, ""), varies.ReplaceAllString(sample, "")
	}

	var columns []string
	for line := range strings.Lines(sample) {
		trimmed := strings.TrimSpace(line)
		cells := betweenCells.Split(trimmed, -1)
		isRow := trimmed != "" && !tableHeading.MatchString(trimmed)
		if !isRow {
			columns = cells
		}

		var patterns []string
		for i, cell := range cells {
			pattern := patternOf(cell)
			if isRow && len(cells) > 1 && i < len(columns) && varyingColumn.MatchString(columns[i]) {
				pattern = `(?:\S+|` + pattern + `)`
			}
			patterns = append(patterns, pattern)
		}

		if !regexp.MustCompile(`(?m)^\s*` + strings.Join(patterns, `\s+`) + `\s*$`).MatchString(output) {
			missing += line
		}
	}
	return missing
}

// patternOf returns a regular expression for the outputs that a piece of a sample stands for.
func patternOf(text string) (pattern string) {
	text = strings.Join(strings.Fields(text), " ")

	end := 0
	for _, m := range anyVarying.FindAllStringSubmatchIndex(text, -1) {
		pattern += regexp.QuoteMeta(text[end:m[0]])
		end = m[1]
		for i, v := range varying {
			if m[2*(i+1)] >= 0 {
				pattern += cmp.Or(v[1], v[0])
			}
		}
	}
	return pattern + regexp.QuoteMeta(text[end:])
}
