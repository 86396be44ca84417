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
	flagLine    = regexp.MustCompile(`^ +(?:(-\w), )?(--[\w-]+)(?: (\S+))?  +(.*)$`)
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

func (p *page) flags(flags []flagHelp) {
	var rows [][]string
	for _, f := range flags {
		name := code(strings.TrimSpace(f.name + " " + f.value))
		if f.short != "" {
			name = code(f.short) + ", " + name
		}
		rows = append(rows, []string{name, markdown(f.usage)})
	}
	if len(rows) > 0 {
		p.table([]string{"Flag", "Meaning"}, rows)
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

// connectionFlags returns the flags with which commands find a cluster and identify their user.
func connectionFlags(t *testing.T) []flagHelp {
	names := []string{"--client-dir", "--scheduler", "--ca-path", "--cert-path", "--key-path"}
	return slices.DeleteFunc(helpOf(t, "status").flags, func(f flagHelp) bool {
		return !slices.Contains(names, f.name)
	})
}

// flagsOf adds the flags of a command, with a link in place of the connection flags. It compares
// descriptions too, so a flag such as a store's --scheduler, which means something else, stays.
func (p *page) flagsOf(h, parent *help, connection []flagHelp) {
	var own []flagHelp
	var inherited, shared []string
	for _, f := range slices.Concat(h.flags, h.inherited) {
		switch {
		case slices.Contains(connection, f):
			shared = append(shared, code(f.name))
		case slices.Contains(h.flags, f):
			own = append(own, f)
		default:
			inherited = append(inherited, code(f.name))
		}
	}
	p.flags(own)

	const link = "the [connection flags](#connection-flags)"
	var others []string
	if len(inherited) > 0 {
		others = append(others, strings.Join(inherited, ", ")+" from "+parent.link())
	}
	if len(shared) == len(connection) {
		others = append(others, link)
	} else if len(shared) > 0 {
		others = append(others, strings.Join(shared, ", ")+" from "+link)
	}
	if len(others) > 0 {
		p.printf("Shared flags: %s.", strings.Join(others, ", and "))
	}
}

// command adds the section of a command, and those of its subcommands.
func (p *page) command(h, parent *help, connection []flagHelp) {
	p.printf("%s %s", strings.Repeat("#", min(3, 1+len(strings.Fields(h.path)))), h.title())
	p.description(h.description)
	p.printf("```text\n%s\n```", strings.Join(h.usage, "\n"))
	if h.aliases != "" {
		p.printf("Names: %s.", h.aliases)
	}
	p.subcommands(h)
	p.flagsOf(h, parent, connection)
	if h.examples != "" {
		p.printf("Examples:\n\n```sh\n%s\n```", h.examples)
	}
	for _, sub := range h.subcommands {
		p.command(sub, h, connection)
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

	connection := connectionFlags(t)
	p.prose(connectionIntroduction)
	p.flags(connection)

	for _, h := range top.subcommands {
		if !h.fromCobra() {
			p.command(h, top, connection)
		}
	}
	assert.Equal(t, 1, strings.Count(p.text.String(), "| `--ca-path "), "the connection flags are repeated")
	p.check(t, "commands.md")
}

const commandsIntroduction = `
This page lists every command of ´flotilla´ with its flags. ´flotilla COMMAND --help´ prints the same text. Other pages list the
[exit codes](errors.md) and the [configuration keys](configuration.md) of the servers.
`

const connectionIntroduction = `
## Connection flags

The commands that call a cluster share these flags. For [a production cluster](../run/production.md), you need only
´--client-dir´ or ´FLOTILLA_CLIENT_DIR´, because a client folder has the addresses and the certificate. A local
cluster on the usual ports needs none of them.
`
