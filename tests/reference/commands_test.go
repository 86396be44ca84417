package reference

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/cmd/flotilla/cli"
)

// asCommand is the variable that makes the test binary act as flotilla.
const asCommand = "REFERENCE_AS_FLOTILLA"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		cli.Main(cli.Options{})
	}
	m.Run()
}

// help is the parsed output of a command's --help.
type help struct {
	path        string // without "flotilla"
	summary     string // from the parent's list
	description string
	usage       []string
	aliases     string
	examples    string
	flags       []flagHelp
	inherited   []flagHelp
	subcommands []*help
	groups      []string // the title of each subcommand's group
}

type flagHelp struct{ short, name, value, usage string }

var (
	helpHeading = regexp.MustCompile(`(?m)^\S.*$`)
	flagLine    = regexp.MustCompile(`^ +(?:(-\w), )?(--[\w-]+)(?:\[=true\|false\]| (\S+))?  +(.*)$`)
)

// read runs the command with --help, without the variables that change its defaults.
func (h *help) read() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	run := exec.Command(self, append(strings.Fields(h.path), "--help")...)
	run.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "FLOTILLA_") }), asCommand+"=1")
	out, err := run.Output()
	if err != nil {
		return fmt.Errorf("flotilla %s --help: %w", h.path, err)
	}
	description, rest, _ := strings.Cut("\n"+string(out), "\nUsage:")
	h.description, rest = strings.TrimSpace(description), "Usage:"+rest
	bodies := helpHeading.Split(rest, -1)[1:]
	for i, heading := range helpHeading.FindAllString(rest, -1) {
		if err := h.addSection(strings.TrimSuffix(heading, ":"), strings.Trim(bodies[i], "\n")); err != nil {
			return fmt.Errorf("flotilla %s --help: %w", h.path, err)
		}
	}
	return nil
}

func (h *help) addSection(heading, body string) error {
	for line := range strings.Lines(body) {
		switch heading {
		case "Usage":
			h.usage = append(h.usage, strings.TrimSpace(line))
		case "Aliases":
			h.aliases = strings.TrimSpace(line)
		case "Examples":
			h.examples += strings.TrimPrefix(line, "  ")
		case "Flags", "Global Flags":
			m := flagLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
			switch {
			case m == nil || m[4] == "" || strings.HasPrefix(m[4], "(default"):
				return fmt.Errorf("%q is not a flag with a description of one line", line)
			case m[2] == "--help":
			case heading == "Flags":
				h.flags = append(h.flags, flagHelp{m[1], m[2], m[3], m[4]})
			default:
				h.inherited = append(h.inherited, flagHelp{m[1], m[2], m[3], m[4]})
			}
		default: // a group of subcommands
			name, summary, _ := strings.Cut(strings.TrimSpace(line), " ")
			if summary == "" {
				return fmt.Errorf("the command %s has no description", name)
			}
			h.subcommands = append(h.subcommands, &help{path: strings.TrimSpace(h.path + " " + name), summary: strings.TrimSpace(summary)})
			h.groups = append(h.groups, heading)
		}
	}
	return nil
}

func helpOf(t *testing.T, path string) *help {
	h := &help{path: path}
	require.NoError(t, h.read())
	return h
}

// fromCobra reports whether the library provides the command. The page names it without details.
func (h *help) fromCobra() bool { return h.path == "help" || h.path == "completion" }

// commandTree returns the help of flotilla, with that of all commands below it.
func commandTree(t *testing.T) *help {
	top := helpOf(t, "")
	for level := top.subcommands; len(level) > 0; {
		level = slices.DeleteFunc(slices.Clone(level), (*help).fromCobra)
		var g errgroup.Group
		g.SetLimit(4)
		for _, h := range level {
			g.Go(h.read)
		}
		require.NoError(t, g.Wait())
		var next []*help
		for _, h := range level {
			next = append(next, h.subcommands...)
		}
		level = next
	}
	return top
}

func (h *help) title() string { return strings.TrimSpace("flotilla " + h.path) }

func (h *help) link() string {
	if h.fromCobra() {
		return code(h.title())
	}
	return fmt.Sprintf("[`%s`](#%s)", h.title(), strings.ReplaceAll(h.title(), " ", "-"))
}

var (
	markup    = regexp.MustCompile(`[\\*<\[]`)
	flagInUse = regexp.MustCompile(`(^|[ (])(--[a-z][a-z-]*[a-z])`)
	indented  = regexp.MustCompile(`(?m)(^  .*\n?)+`)
)

// markdown turns plain text into Markdown that shows the same.
func markdown(text string) string {
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = flagInUse.ReplaceAllString(markup.ReplaceAllString(parts[i], `\$0`), "$1`$2`")
	}
	return strings.Join(parts, "`")
}

// description adds a long help text, whose indented lines keep their layout.
func (p *page) description(text string) {
	blocks := indented.FindAllString(text, -1)
	for i, prose := range indented.Split(text, -1) {
		if strings.TrimSpace(prose) != "" {
			p.printf("%s", markdown(prose))
		}
		if i < len(blocks) {
			p.printf("```text\n%s\n```", strings.TrimRight(blocks[i], "\n"))
		}
	}
}

// flags adds a list of flags.
func (p *page) flags(flags []flagHelp) {
	var items []string
	for _, f := range flags {
		name := code(strings.TrimSpace(f.name + " " + f.value))
		if f.short != "" {
			name = code(f.short) + ", " + name
		}
		items = append(items, "- "+name+": "+markdown(f.usage))
	}
	if len(items) > 0 {
		p.printf("%s", strings.Join(items, "\n"))
	}
}

// usage adds the forms of a command that show arguments. The others only repeat its heading.
func (p *page) usage(h *help) {
	var forms []string
	for _, form := range h.usage {
		form = strings.TrimSuffix(form, " [flags]")
		if form != h.title() && form != h.title()+" [command]" {
			forms = append(forms, form)
		}
	}
	if len(forms) > 0 {
		p.printf("```text\n%s\n```", strings.Join(forms, "\n"))
	}
}

// subcommands adds a table for each group of subcommands.
func (p *page) subcommands(h *help) {
	var rows [][]string
	for i, sub := range h.subcommands {
		rows = append(rows, []string{sub.link(), markdown(sub.summary)})
		if i+1 == len(h.groups) || h.groups[i+1] != h.groups[i] {
			p.table([]string{strings.Replace(h.groups[i], "Available Commands", "Command", 1), "What it does"}, rows)
			rows = nil
		}
	}
}

// sharedFlags are the flags that the page describes once for all commands. A command's flag counts
// as shared only if its description is the same too. So a store's --scheduler, or a --timeout with
// another default, stays in the command's own list.
type sharedFlags struct {
	connection []flagHelp // find a cluster and identify the user
	common     []flagHelp
}

// flagsNamed returns the flags of a command that have these names.
func flagsNamed(t *testing.T, path string, names ...string) []flagHelp {
	h := helpOf(t, path)
	flags := slices.DeleteFunc(slices.Concat(h.flags, h.inherited), func(f flagHelp) bool {
		return !slices.Contains(names, f.name)
	})
	require.Len(t, flags, len(names), "%s lacks one of %v", h.title(), names)
	return flags
}

func readSharedFlags(t *testing.T) sharedFlags {
	return sharedFlags{
		connection: flagsNamed(t, "status", "--client-dir", "--scheduler", "--ca-path", "--cert-path", "--key-path"),
		common: slices.Concat(
			flagsNamed(t, "kv", "--keyspace", "--output", "--timeout"),
			flagsNamed(t, "keyspace drop", "--yes"),
			flagsNamed(t, "store", "--config", "--set", "--log-file", "--log-level"),
		),
	}
}

// flagsOf describes the flags that only this command has, and names the others with a link.
func (p *page) flagsOf(h, parent *help, shared sharedFlags) {
	var own []flagHelp
	var inherited, common, connection []string
	for _, f := range slices.Concat(h.flags, h.inherited) {
		switch {
		case slices.Contains(shared.connection, f):
			connection = append(connection, code(f.name))
		case slices.Contains(shared.common, f):
			common = append(common, code(f.name))
		case slices.Contains(h.flags, f):
			own = append(own, f)
		default:
			inherited = append(inherited, code(f.name))
		}
	}
	p.flags(own)

	var others []string
	if len(inherited) > 0 {
		others = append(others, "From "+parent.link()+": "+strings.Join(inherited, ", ")+".")
	}
	if len(common) > 0 {
		others = append(others, "[Common flags](#common-flags): "+strings.Join(common, ", ")+".")
	}
	if len(connection) == len(shared.connection) {
		others = append(others, "All [connection flags](#connection-flags).")
	} else if len(connection) > 0 {
		others = append(others, "[Connection flags](#connection-flags): "+strings.Join(connection, ", ")+".")
	}
	if len(others) > 0 {
		p.printf("%s", strings.Join(others, " "))
	}
}

// command adds the section of a command, and those of its subcommands.
func (p *page) command(h, parent *help, shared sharedFlags) {
	p.printf("%s %s", strings.Repeat("#", min(3, 1+len(strings.Fields(h.path)))), h.title())
	p.description(h.description)
	p.usage(h)
	if h.aliases != "" {
		p.printf("Names: %s.", h.aliases)
	}
	p.subcommands(h)
	p.flagsOf(h, parent, shared)
	if h.examples != "" {
		p.printf("Examples:\n\n```sh\n%s\n```", h.examples)
	}
	for _, sub := range h.subcommands {
		p.command(sub, h, shared)
	}
}

func TestCommands(t *testing.T) {
	t.Parallel()
	top := commandTree(t)
	assert.NotEmpty(t, top.subcommands)
	p := newPage("Commands")
	p.prose(commandsIntroduction)
	p.subcommands(top)
	p.printf("Without a command, `flotilla` has these flags:")
	p.flags(top.flags)

	shared := readSharedFlags(t)
	p.prose(connectionIntroduction)
	p.flags(shared.connection)
	p.prose(commonIntroduction)
	p.flags(shared.common)

	for _, h := range top.subcommands {
		if !h.fromCobra() {
			p.command(h, top, shared)
		}
	}
	assert.Equal(t, 1, strings.Count(p.text.String(), "- `--ca-path "), "the connection flags are repeated")
	p.check(t, "commands.md")
}

const commandsIntroduction = `
This page lists every command of ´flotilla´ with its flags. ´flotilla COMMAND --help´ prints the same information. Other pages list the
[exit codes](errors.md) and the [configuration keys](configuration.md) of the servers.
`

const connectionIntroduction = `
## Connection flags

The commands that call a cluster share these flags. For [a production cluster](../run/production.md), you need only
´--client-dir´ or ´FLOTILLA_CLIENT_DIR´, because a client folder has the addresses and the certificate. A local
cluster on the usual ports needs none of them.
`

const commonIntroduction = `
## Common flags

Many commands share these flags, and each command's section names the ones that it accepts. If a flag has another meaning or default
in a command, that section describes it in full.
`
