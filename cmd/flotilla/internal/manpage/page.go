package manpage

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Command returns the hidden command man-pages.
func Command(version string) *cobra.Command {
	return &cobra.Command{
		Use:    "man-pages DIRECTORY DATE",
		Short:  "Write the man pages into a directory",
		Hidden: true,
		Args:   cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			return writeTree(c.Root(), args[0], args[1], version)
		},
	}
}

func writeTree(c *cobra.Command, dir, date, version string) error {
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			if err := writeTree(sub, dir, date, version); err != nil {
				return err
			}
		}
	}
	return os.WriteFile(filepath.Join(dir, name(c)+".1"), []byte(page(c, date, version)), 0o644)
}

func name(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

// page returns the page of one command, in roff.
func page(c *cobra.Command, date, version string) string {
	var b strings.Builder
	section := func(title, body string) {
		if body != "" {
			fmt.Fprintf(&b, ".SH %s\n%s", title, body)
		}
	}
	fmt.Fprintf(&b, ".TH %q 1 %q Flotilla\n.nh\n.ad l\n", strings.ToUpper(name(c)), date)
	section("NAME", name(c)+` \- `+escape(c.Short)+"\n")
	section("SYNOPSIS", paragraphs(c.UseLine()))
	section("DESCRIPTION", paragraphs(cmp.Or(c.Long, c.Short+".")))
	section("COMMANDS", subcommands(c))
	section("OPTIONS", options(c.LocalFlags())+options(c.InheritedFlags()))
	section("EXAMPLES", paragraphs(c.Example))
	section("VERSION", paragraphs(version))
	if c.HasParent() {
		section("SEE ALSO", ".BR "+escape(name(c.Parent()))+" (1)\n")
	}
	return b.String()
}

func subcommands(c *cobra.Command) string {
	var b strings.Builder
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(&b, ".TP\n.BR %s (1)\n%s", escape(name(sub)), paragraphs(sub.Short))
		}
	}
	return b.String()
}

// options describes each flag in the words of --help.
func options(flags *pflag.FlagSet) string {
	var b strings.Builder
	for line := range strings.Lines(flags.FlagUsages()) {
		flag, usage, _ := strings.Cut(strings.TrimSpace(line), "  ")
		fmt.Fprintf(&b, ".TP\n.B %s\n%s", escape(flag), paragraphs(strings.TrimSpace(usage)))
	}
	return b.String()
}

// paragraphs converts plain text. Indented lines keep their layout, and \& keeps a leading dot
// from being read as a request.
func paragraphs(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		switch line = escape(strings.TrimRight(line, " \n")); {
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

// escape protects the characters that roff would interpret, or replace with typographic ones.
var escape = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "\t", "  ").Replace
