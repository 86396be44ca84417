package readme

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A recipe is what a section of the manual has its reader do, in order.
type recipe struct {
	page    string
	heading string
	after   string  // the heading of the section that was done before
	before  *recipe // that section
	steps   []step
	wrong   []error // why it cannot be followed
}

// An action is what the test does in a step.
type action int

const (
	typeIn  action = iota // run the text
	launch                // run the text, whose last command keeps running
	prepare               // run the text until it succeeds; its output replaces arg, if there is one
	need                  // skip the recipe if the text fails
	save                  // write the text to the file arg
	compare               // find the text in the file arg of the repository
	skip                  // nothing, for the reason arg
	byHand                // stop, start or lose (the text) the role arg
)

// A step is a block or a comment of a page.
type step struct {
	place    string   // page and line
	machines []string // on which it is done
	action   action
	text     string
	arg      string
	shows    string         // what the reader sees when it has worked
	varies   *regexp.Regexp // what is not compared of that, or nil
}

const firstMachine = "10.0.0.1"

var (
	onMachines = regexp.MustCompile(`^on (10\.0\.0\.\d(?:, 10\.0\.0\.\d)*)$`)
	handling   = regexp.MustCompile(`^(stop|start|lose) the (scheduler|store|gateway|host) on (10\.0\.0\.\d)$`)
	fillsIn    = regexp.MustCompile(`^for (\S+)$`)

	ofNextBlock = map[string]action{"file": save, "from": compare, "not run": skip}
	ofComment   = map[string]action{"run": prepare, "needs": need}
)

// findRecipes returns the sections that have steps. Its error names every block that would be
// overlooked and every comment that the test does not understand.
func findRecipes(pages []Page) ([]*recipe, error) {
	var p parser
	for _, page := range pages {
		if !page.Generated() {
			p.read(page)
		}
	}
	p.found = slices.DeleteFunc(p.found, func(r *recipe) bool { return len(r.steps)+len(r.wrong) == 0 })
	for _, r := range p.found {
		if r.after != "" {
			p.now = r
			p.link(r)
		}
	}
	return p.found, errors.Join(p.wrong...)
}

// A parser collects the recipes of pages.
type parser struct {
	found []*recipe
	wrong []error
	now   *recipe
	next  step // what comments have said about the next block
}

func (p *parser) complain(place, format string, args ...any) {
	err := fmt.Errorf("%s: %s", place, fmt.Sprintf(format, args...))
	p.wrong = append(p.wrong, err)
	p.now.wrong = append(p.now.wrong, err)
}

func (p *parser) read(page Page) {
	p.begin(page.Path, "")
	blocks := 0
	for _, part := range findParts(page.Text) {
		place := fmt.Sprintf("%s:%d", page.Path, part.line)
		switch {
		case part.heading != "":
			p.begin(page.Path, part.heading)
		case part.comment != "":
			p.comment(place, part.comment)
		default:
			blocks++
			p.block(place, part)
		}
	}
	p.begin(page.Path, "")
	if n := strings.Count(page.Text, "```"); n != 2*blocks {
		p.complain(page.Path, "%d blocks are fenced, and only %d begin and end at the left margin", n/2, blocks)
	}
}

// begin ends a section and starts the next.
func (p *parser) begin(page, heading string) {
	if p.next.place != "" {
		p.complain(p.next.place, "no block follows the comment")
	}
	p.now, p.next = &recipe{page: page, heading: heading}, step{}
	p.found = append(p.found, p.now)
}

func (p *parser) comment(place, text string) {
	word, rest, _ := strings.Cut(text, ": ")
	if m := onMachines.FindStringSubmatch(text); m != nil {
		p.next.place, p.next.machines = place, strings.Split(m[1], ", ")
	} else if m := handling.FindStringSubmatch(text); m != nil {
		p.now.steps = append(p.now.steps, step{place: place, machines: m[3:], action: byHand, text: m[1], arg: m[2]})
	} else if m := fillsIn.FindStringSubmatch(word); m != nil && rest != "" {
		p.add(place, prepare, rest, m[1])
	} else if a, ok := ofComment[word]; ok && rest != "" {
		p.add(place, a, rest, "")
	} else if a, ok := ofNextBlock[word]; ok && rest != "" {
		p.next.place, p.next.action, p.next.arg = place, a, rest
	} else if word == "varies" && rest != "" && len(p.now.steps) > 0 {
		varies, err := regexp.Compile("(?m)" + rest)
		if err != nil {
			p.complain(place, "%v", err)
		}
		p.now.steps[len(p.now.steps)-1].varies = varies
	} else if word == "after" && rest != "" && p.now.after == "" {
		p.now.after = rest
	} else {
		p.complain(place, "the test does not know what %q means here", text)
	}
}

func (p *parser) block(place string, b part) {
	switch last := len(p.now.steps) - 1; {
	case p.next.arg != "":
		p.add(place, p.next.action, b.text, p.next.arg)
	case b.mark == "sh":
		p.add(place, typeIn, b.text, "")
	case b.mark == "sh background":
		p.add(place, launch, b.text, "")
	case b.mark == "text" && last >= 0 && p.now.steps[last].awaitsOutput():
		p.now.steps[last].shows = b.text
	default:
		p.complain(place, "no test runs or compares this block: see tests/readme/doc.go")
	}
}

// awaitsOutput reports whether a block of text may follow. The reason for which commands are not
// run covers their output.
func (s step) awaitsOutput() bool {
	return s.shows == "" && (s.action == typeIn || s.action == launch || s.action == skip)
}

func (p *parser) add(place string, a action, text, arg string) {
	machines := p.next.machines
	if machines == nil {
		machines = []string{firstMachine}
	}
	p.now.steps = append(p.now.steps, step{place: place, machines: machines, action: a, text: text, arg: arg})
	p.next = step{}
}

// link finds the section that r continues.
func (p *parser) link(r *recipe) {
	named := slices.DeleteFunc(slices.Clone(p.found), func(other *recipe) bool { return other.heading != r.after })
	switch {
	case len(named) != 1:
		p.complain(r.page, "%q continues %q, and %d sections with commands have that heading", r.heading, r.after, len(named))
	case named[0] == r || named[0].continues(r):
		p.complain(r.page, "%q continues itself", r.heading)
	default:
		r.before = named[0]
	}
}

// continues reports whether the steps of r follow those of other, at once or later.
func (r *recipe) continues(other *recipe) bool {
	return r.before != nil && (r.before == other || r.before.continues(other))
}

// err returns why r, or a section that it continues, cannot be followed.
func (r *recipe) err() error {
	if r == nil {
		return nil
	}
	return errors.Join(r.before.err(), errors.Join(r.wrong...))
}

// allSteps returns the steps of the sections that r continues, and then its own.
func (r *recipe) allSteps() []step {
	if r.before == nil {
		return r.steps
	}
	return slices.Concat(r.before.allSteps(), r.steps)
}

var indentation = regexp.MustCompile(`(?m)^[ \t]+`)

// pieceOf reports whether a block is a run of whole lines of a file, apart from indentation.
func pieceOf(file, block string) bool {
	return strings.Contains("\n"+indentation.ReplaceAllString(file, ""), "\n"+indentation.ReplaceAllString(block, ""))
}
