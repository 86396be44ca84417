package tabular

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
)

// LibreOffice 7.4 has saved the files in testdata/libreoffice, from the made-up sheet members.fods and
// from an export of awkwardRows. This saves them again:
//
//	go test ./cmd/flotilla/internal/tabular -run TestInstalledLibreOffice -update
var update = flag.Bool("update", false, "let LibreOffice save the samples again")

// The options of LibreOffice's filter begin with the separator, the quote and the character set, as
// numbers. The seventh quotes all text. In a filter for reading, the sixth is the language, and the
// eighth detects dates and other special numbers.
const csvFilter = "Text - txt - csv (StarCalc):"

var samples = []struct{ name, source, open, save string }{
	{"export-english.csv", "export.csv", "44,34,76,1,,1033,false,true", "44,34,76"},
	{"export-german.csv", "export.csv", "44/59/9,34,76,1,,1031,false,true", "59,34,76,1,,0,true"},
	{"members-comma.csv", "members.fods", "", "44,34,76"},
	{"members-quoted.csv", "members.fods", "", "59,34,76,1,,0,true"},
	{"members-utf16.csv", "members.fods", "", "9,34,65535"},
	{"members-1252.csv", "members.fods", "", "59,34,1"},
	{"members.xlsx", "members.fods", "", ""},
}

func checkSample(t *testing.T, dir, name string) {
	text, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	if isExport, _ := filepath.Match("export-*", name); isExport {
		readText(string(text), Options{}).require(t, awkwardRows())
		return
	}
	o := Options{Key: "user:{id}", ValueJSON: true}
	switch name {
	case "members.xlsx":
		require.ErrorContains(t, readText(string(text), o).err, "not CSV or JSON lines")
		return
	case "members-1252.csv":
		require.Contains(t, readText(string(text), o).bad[0], "line 4, column 2 (Full Name): the text is not UTF-8")
		o.Encoding = "windows-1252"
	}
	got := readText(string(text), o)
	require.NoError(t, got.err)
	require.Equal(t, pairs(
		"user:007", `{"ID":"007","Full Name":"Zoë \"Z\" Müller","Note":"one, two;\n5 €"}`,
		"user:42", `{"ID":"42","Full Name":"Bob","Note":""}`), got.rows)
	require.Len(t, got.bad, 1)
	require.Contains(t, got.bad[0], "line 8, column 1 (id): a spreadsheet has probably rounded")
}

func TestFilesThatLibreOfficeHasSaved(t *testing.T) {
	for _, s := range samples {
		t.Run(s.name, func(t *testing.T) { checkSample(t, "testdata/libreoffice", s.name) })
	}
}

// Each start of LibreOffice takes a second or two, so only -update makes more than the first sample.
func TestInstalledLibreOffice(t *testing.T) {
	testlength.SkipIfShort(t)
	if _, err := exec.LookPath("soffice"); err != nil {
		t.Skip("LibreOffice is not installed")
	}
	work, chosen := t.TempDir(), samples[:1]
	saved := work
	if *update {
		saved, chosen = "testdata/libreoffice", samples
	}
	sources := map[string]string{"export.csv": filepath.Join(work, "export.csv"), "members.fods": "testdata/members.fods"}
	require.NoError(t, os.WriteFile(sources["export.csv"], written(t, WriterOptions{Format: CSV, Expiry: true, BOM: true}, awkwardRows()), 0o600))
	for _, s := range chosen {
		out, target := t.TempDir(), "xlsx"
		if s.save != "" {
			target = "csv:" + csvFilter + s.save
		}
		args := []string{"-env:UserInstallation=file://" + filepath.ToSlash(work) + "/profile", "--headless", "--convert-to", target, "--outdir", out}
		if s.open != "" {
			args = append(args, "--infilter="+csvFilter+s.open)
		}
		printed, err := exec.CommandContext(t.Context(), "soffice", append(args, sources[s.source])...).CombinedOutput()
		require.NoError(t, err, "%s", printed)
		files, _ := filepath.Glob(filepath.Join(out, "*"))
		require.Len(t, files, 1, "%s", printed)
		text, err := os.ReadFile(files[0])
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(saved, s.name), text, 0o644))
		checkSample(t, saved, s.name)
	}
}
