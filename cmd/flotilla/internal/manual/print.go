package manual

import (
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

type listedPage struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	Chapter string `json:"chapter"`
}

// list returns every page once, in the order of the index.
func (b *book) list() []listedPage {
	var listed []listedPage
	add := func(chapter string, pages []*page) {
		for _, p := range pages {
			if !slices.ContainsFunc(listed, func(l listedPage) bool { return l.Name == p.name() }) {
				listed = append(listed, listedPage{p.name(), p.title(), chapter})
			}
		}
	}

	for _, c := range b.chapters() {
		add(c.title, c.pages())
	}
	add("Other pages", b.sortedPages())
	return listed
}

func printList(con *command.Console, format *command.Format, b *book) error {
	pages := b.list()
	return con.PrintResult(format, map[string]any{"pages": pages}, func() {
		width := 0
		for _, p := range pages {
			width = max(width, len(p.Name))
		}

		for i, p := range pages {
			if i == 0 || p.Chapter != pages[i-1].Chapter {
				con.Printf("%s:\n", p.Chapter)
			}
			con.Printf("  %-*s  %s\n", width, p.Name, p.Title)
			if i == len(pages)-1 || p.Chapter != pages[i+1].Chapter {
				con.Printf("\n")
			}
		}
		con.Printf("Print a page with flotilla manual PAGE, or search in a browser with flotilla manual --serve.\n")
	})
}

func printPage(con *command.Console, format *command.Format, b *book, typed string) error {
	p, anchor, err := b.find(typed)
	if err != nil {
		return err
	}

	result := struct {
		Name  string `json:"name"`
		Title string `json:"title"`
		Text  string `json:"text"`
	}{p.name(), p.title(), p.markdown(anchor)}
	return con.PrintResult(format, result, func() { con.Printf("%s", result.Text) })
}
