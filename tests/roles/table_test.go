package roles

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// table is the manual's table of roles.
type table []*row

type row struct {
	port, request string
	names         map[string]bool // of the methods that it lists, and whether each was tried
	allows        map[string]bool // by role
}

func readTable(t *testing.T) (rows table) {
	page, err := os.ReadFile("../../docs/protocols/authorization.md")
	require.NoError(t, err)
	text := regexp.MustCompile(`(?m)^\| port \| request \|.*\n(\|.*\n)+`).FindString(string(page))
	require.NotEmpty(t, text, "docs/protocols/authorization.md has no table of roles")
	cells := func(line string) []string { return strings.Split(strings.Trim(line, "| "), " | ") }
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for _, line := range lines[2:] {
		cell := cells(line)
		r := &row{port: cell[0], request: cell[1], names: map[string]bool{}, allows: map[string]bool{}}
		for _, name := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(r.request, -1) {
			r.names[name[1]] = false
		}
		for i, role := range cells(lines[0])[2:] {
			require.Contains(t, []string{"yes", "no"}, cell[2+i], line)
			r.allows[role] = cell[2+i] == "yes"
		}
		rows = append(rows, r)
	}
	return rows
}

// find returns the port's row that lists a method, or else the one that begins with "any".
func (rows table) find(t *testing.T, port, method string) *row {
	for _, r := range rows {
		if _, listed := r.names[method]; listed && strings.Contains(r.port, port) {
			r.names[method] = true
			return r
		}
	}
	i := slices.IndexFunc(rows, func(r *row) bool { return strings.Contains(r.port, port) && strings.HasPrefix(r.request, "any") })
	require.NotEqual(t, -1, i, "no row is for %s on the port %s", method, port)
	return rows[i]
}

// untried returns the listed methods that find was not asked for.
func (rows table) untried() (names []string) {
	for _, r := range rows {
		for name, tried := range r.names {
			if !tried {
				names = append(names, name)
			}
		}
	}
	return names
}
