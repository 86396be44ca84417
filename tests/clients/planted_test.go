//go:build linux

package clients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A plantedBug replaces a text in an installed package. The campaign must then report a violation
// that matches finding.
type plantedBug struct {
	language       *language
	name           string
	file, old, new string
	finding        string
}

// plantedScale gives a bug several chances to show. The first violation ends a campaign.
const plantedScale = 3

const (
	afterRepeat = "^(doubled transfer|wrong counter|effect despite an error):"
	afterRange  = "^(phantom|doubled job|job out of order):"
)

var plantedBugs = []plantedBug{
	{python, "no-range-condition", "_transaction.py",
		"for keys in ranges if not keys.is_empty()]", "for keys in ranges if False]", afterRange},
	{python, "no-read-condition", "_transaction.py",
		"if key != lock_key]", "if key in self._writes]", "^write skew:"},
	{python, "repeated-write", "_gateways.py",
		"if not repeatable:\n                    self.sites", "if False:\n                    self.sites", afterRepeat},
	{python, "repeated-update", "_update.py",
		"if not idempotent:", "if False:", afterRepeat},
	{python, "unknown-as-conflict", "_update.py",
		"raise\n                    budget.outcome_unknown", "raise Conflict('planted')\n                    budget.outcome_unknown",
		"^effect despite an error:"},
	{python, "watch-skips-outage", "_watch.py",
		`self._query["since"] = event.position`, "pass", "^lost change:"},
	{python, "unguarded-write", "_lock.py",
		`request["conditions"] += `, `request["conditions"] = `, "^unguarded write:"},

	{typescript, "no-range-condition", "transaction.js",
		"...this.#scannedParts.values()", "", afterRange},
	{typescript, "no-read-condition", "transaction.js",
		"[...this.#keyConditions.values()]",
		"[...this.#keyConditions.values()].filter((c) => this.operations().some((o) => JSON.stringify(o.key) === JSON.stringify(c.key)))",
		"^write skew:"},
	{typescript, "repeated-write", "gateways.js",
		"request.writes && mayHaveEffect(outcome)", "false", afterRepeat},
	{typescript, "repeated-update", "update.js",
		"options.idempotent && error instanceof", "error instanceof", afterRepeat},
	{typescript, "conflict-as-success", "update.js",
		"committed ? { result }", "committed || (!options.idempotent && Math.random() < 0.3) ? { result }", "^lost transfer:"},
	{typescript, "watch-repeats-changes", "watch-progress.js",
		"this.#since = event.position", "this.#since ??= event.position", "^(doubled|late) change:"},
	{typescript, "unguarded-write", "claim.js",
		"{ ...txn, conditions, failure:", "{ ...txn, conditions: call.beforeAttempt ? [] : conditions, failure:", "^unguarded write:"},
}

// TestPlantedBugs shows that the campaign can fail. Without -plant, it only checks that each bug
// still fits its package.
func TestPlantedBugs(t *testing.T) {
	requireFlag(t)
	for _, bug := range plantedBugs {
		t.Run(bug.language.name+"/"+bug.name, func(t *testing.T) {
			in := installed(t, bug.language)[1]
			path := filepath.Join(in.modules, bug.file)
			original, err := os.ReadFile(path)
			require.NoError(t, err)
			require.Equal(t, 1, strings.Count(string(original), bug.old), "%s must have %q once", bug.file, bug.old)
			if !*plant {
				return
			}

			require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(original), bug.old, bug.new, 1)), 0o644))
			t.Cleanup(func() { require.NoError(t, os.WriteFile(path, original, 0o644)) })

			findings := strings.Join(runCampaign(t, plantedScale, []*installation{in, in}), "\n")
			t.Log(findings)
			require.Regexp(t, "(?m)"+bug.finding, findings)
		})
	}
}
