package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// manCommand returns the hidden command man-pages.
//
// It does not use cobra's generator, which reads help texts as Markdown. Ours are plain text, in
// which backslashes, asterisks and angle brackets must stay as they are.
func manCommand(version string) *cobra.Command {
	return &cobra.Command{
		Use:    "man-pages DIRECTORY DATE",
		Short:  "Write the man pages into a directory",
		Hidden: true,
		Args:   cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			return writeManPages(c.Root(), args[0], args[1], version)
		},
	}
}

func writeManPages(c *cobra.Command, dir, date, version string) error {
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			if err := writeManPages(sub, dir, date, version); err != nil {
				return err
			}
		}
	}
	return os.WriteFile(filepath.Join(dir, manName(c)+".1"), []byte(manPage(c, date, version)), 0o644)
}

func manName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

// manPage returns the page of one command, in roff.
func manPage(c *cobra.Command, date, version string) string {
	var b strings.Builder
	section := func(title, body string) {
		if body != "" {
			fmt.Fprintf(&b, ".SH %s\n%s", title, body)
		}
	}
	fmt.Fprintf(&b, ".TH %q 1 %q Flotilla\n.nh\n.ad l\n", strings.ToUpper(manName(c)), date)
	section("NAME", manName(c)+` \- `+manEscape(c.Short)+"\n")
	section("SYNOPSIS", manParagraphs(c.UseLine()))
	section("DESCRIPTION", manParagraphs(cmp.Or(c.Long, c.Short+".")))
	section("COMMANDS", manSubcommands(c))
	section("OPTIONS", manOptions(c.LocalFlags())+manOptions(c.InheritedFlags()))
	section("EXAMPLES", manParagraphs(c.Example))
	section("VERSION", manParagraphs(version))
	if c.HasParent() {
		section("SEE ALSO", ".BR "+manEscape(manName(c.Parent()))+" (1)\n")
	}
	return b.String()
}

func manSubcommands(c *cobra.Command) string {
	var b strings.Builder
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(&b, ".TP\n.BR %s (1)\n%s", manEscape(manName(sub)), manParagraphs(sub.Short))
		}
	}
	return b.String()
}

// manOptions describes each flag in the words of --help.
func manOptions(flags *pflag.FlagSet) string {
	var b strings.Builder
	for line := range strings.Lines(flags.FlagUsages()) {
		flag, usage, _ := strings.Cut(strings.TrimSpace(line), "  ")
		fmt.Fprintf(&b, ".TP\n.B %s\n%s", manEscape(flag), manParagraphs(strings.TrimSpace(usage)))
	}
	return b.String()
}

// manParagraphs converts plain text. Indented lines keep their layout, and \& keeps a leading dot
// from being read as a request.
func manParagraphs(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		switch line = manEscape(strings.TrimRight(line, " \n")); {
		case line == "":
			b.WriteString(".PP\n")
		case line[0] == ' ':
			b.WriteString(".nf\n" + line + "\n.fi\n")
		default:
			b.WriteString(`\&` + line + "\n")
		}
	}
	return b.String()
}

// manEscape protects the characters that roff would interpret, or replace with typographic ones.
var manEscape = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "\t", "  ").Replace
